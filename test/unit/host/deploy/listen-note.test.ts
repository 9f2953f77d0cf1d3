import { createServer } from 'node:net'
import test from 'brittle'
import {
  fixedPortNote,
  listenersOf,
  listenNote
} from '../../../../lib/host/deploy/diagnostics/listen-note.ts'
import { listen } from '../../../support/host/proxies.ts'

const [loopback, any, any6, loopback6] = [
  '7f000001',
  '00000000',
  '0'.repeat(32),
  '1'.padStart(32, '0')
]
const http = { name: 'http', address: '127.0.0.1:4000', isAssigned: true }
const admin = { name: 'admin', address: '127.0.0.1:4001', isAssigned: true }
const on = (address: string, port: number) => ({ address, port, socket: '', uid: 0 })
const rule = 'but it must listen on 127.0.0.1 and the port in $PORT'

test('an app on another port or address is told what it opened', (t) => {
  t.is(listenNote([on(any6, 3000)], [http]), `it listens on [::]:3000, ${rule}`)
  t.is(
    listenNote([on(loopback6, 4000), on(any, 9229)], [http]),
    `it listens on [::1]:4000, ${rule}`
  )
  t.is(listenNote([on('c0000207', 4000)], [http]), `it listens on 192.0.2.7:4000, ${rule}`)
  t.is(
    listenNote([on(any, 4000), on(any, 9)], [http, admin]),
    `it listens on 0.0.0.0:9, ${rule}_ADMIN`
  )
  const container = { ...http, address: '192.0.2.2:80', isAssigned: false }
  t.ok(listenNote([on(loopback, 80)], [container])?.includes('must listen on 0.0.0.0:80'))
})

test('an app that listens where it should, or not yet, gets no note', (t) => {
  for (const address of [loopback, any, any6, `${'0'.repeat(20)}ffff${loopback}`])
    t.is(listenNote([on(address, 4000), on(any, 9229)], [http]), null)
  t.is(listenNote([], [http]), null)
  t.is(listenNote([on(any, 4001)], [http, admin]), null)
})

test("a process's listeners are found", { skip: process.platform !== 'linux' }, async (t) => {
  const port = await listen(t, createServer())
  t.ok(listenersOf(process.pid).some((one) => one.port === port && one.address === loopback))
})

test('an exit for a fixed port that is taken names $PORT', (t) => {
  const node = 'Error: listen EADDRINUSE: address already in use :::8080\n    at x\n'
  t.ok(/port 8080.*\$PORT/.test(fixedPortNote(node, [4000]) ?? ''))
  t.ok(fixedPortNote('OSError: [Errno 98] Address already in use\n', [4000])?.includes('$PORT'))
  t.is(fixedPortNote(node, [8080]), null, 'its own port')
  t.is(fixedPortNote(node, []), null, 'without a proxy')
  t.is(fixedPortNote(`${node}TypeError: x\n`, [4000]), null, 'it has survived that error')
})
