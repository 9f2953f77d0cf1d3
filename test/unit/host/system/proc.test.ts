import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import test from 'brittle'
import { KIB } from '../../../../lib/core/base/units.ts'
import {
  listPids,
  parseStat,
  parseStatus,
  readDescriptorTargets,
  readLimit,
  readListeners,
  readStat,
  readStatus
} from '../../../../lib/host/system/proc.ts'

const statOf = (state: string, threads: number): string =>
  `7 (a) S 9 (b) ${state} 1 42 42 0 -1 0 0 0 0 0 10 20 30 40 20 0 ${threads} 0 4711 999 16 0\n`

test('stat is parsed whatever the name of the program', (t) => {
  t.alike(parseStat(statOf('S', 1)), {
    group: 42,
    isRunning: true,
    cpuMs: 1_000,
    startTime: '4711'
  })
  t.is(parseStat(statOf('Z', 1))?.isRunning, false)
  t.is(parseStat(statOf('Z', 2))?.isRunning, true, 'only its first thread has exited')
  t.is(parseStat(''), null)
})

test('memory is read in kB, not in pages', (t) => {
  const text = 'Name:\tVmRSS: 1\nUmask:\t0027\nUid:\t33\t0\t0\t0\nVmRSS:\t 1024 kB\nThreads:\t3\n'
  const status = { uid: 33, threads: 3, residentBytes: 1_024 * KIB, dataBytes: null, umask: 0o27 }
  t.alike(parseStatus(text), status)
})

test('this process is found, and a missing one gives no error', (t) => {
  t.ok(listPids().includes(process.pid))
  const ratio = (readStatus('self')?.residentBytes ?? 0) / process.memoryUsage.rss()
  t.ok(ratio > 0.5 && ratio < 2)
  t.ok((readLimit('self', 'open files')?.soft ?? 0) > 0)
  const missing = 2 ** 30
  t.alike(
    [readStat(missing), readStatus(missing), readLimit(missing, 'data size')],
    [null, null, null]
  )
  t.alike(readDescriptorTargets(missing), [])
})

test('a listener has its address and the name of its descriptor', async (t) => {
  const server = createServer().listen(0, '127.0.0.3')
  t.teardown(() => void server.close())
  await once(server, 'listening')
  const own = readDescriptorTargets('self') ?? []
  const found = readListeners().filter(({ socket }) => own.includes(socket))
  t.alike(
    found.map(({ address, port }) => [address, port]),
    [['7f000003', (server.address() as AddressInfo).port]]
  )
})
