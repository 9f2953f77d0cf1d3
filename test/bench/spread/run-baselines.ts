import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { limitMs, Meter, type Outcome, type Setting } from './meter.ts'
import { NamespaceProcess } from './namespace-process.ts'
import { torrentOf } from './torrent.ts'
import { waitFor } from '../../support/wait.ts'

const plain = fileURLToPath(new URL('./plain.js', import.meta.url))
const startMs = 60_000
const trackerPort = 6_969

/** The HTTP baseline: one server with the same uplink as the receivers. */
export async function runHttp(setting: Setting, file: string): Promise<Outcome> {
  const { net, scratch } = setting
  const [seedHost, ...hosts] = net.places
  if (seedHost === undefined) throw new Error('no host for the server')
  const procs = [new NamespaceProcess(seedHost, [process.execPath, plain, 'serve', file])]
  try {
    await procs[0]?.next(startMs)
    for (const [i, host] of hosts.entries()) {
      const url = `http://${seedHost.address}:8080/`
      procs.push(
        new NamespaceProcess(host, [process.execPath, plain, 'get', url, join(scratch, `got-${i}`)])
      )
    }
    const clients = procs.slice(1)
    for (const client of clients) await client.next(startMs)
    const meter = new Meter(net, procs)
    await meter.start()
    for (const client of clients) client.send('go')
    const doneS = await Promise.all(
      clients.map(async (client) => {
        const message = (await client.next(limitMs)) as { readonly failed?: string }
        if (message.failed !== undefined) throw new Error(message.failed)
        return meter.seconds
      })
    )
    return await meter.outcome(setting, 'one HTTP server', doneS)
  } finally {
    for (const proc of procs) await proc.stop()
  }
}

/** The BitTorrent baseline: aria2 on every host, with one tracker. */
export async function runAria2(setting: Setting, file: string): Promise<Outcome> {
  const { net, scratch } = setting
  const [seedHost, ...hosts] = net.places
  if (seedHost === undefined) throw new Error('no host for the seed')
  const tracker = `http://${net.hub.address}:${trackerPort}/announce`
  const torrent = join(scratch, 'one.torrent')
  const content = new Uint8Array(await readFile(file))
  await writeFile(torrent, torrentOf(basename(file), content, tracker))
  const hook = join(scratch, 'done.sh')
  await writeFile(hook, '#!/bin/sh\n: > "$BENCH_DONE"\n', { mode: 0o755 })
  const tracking = new NamespaceProcess(net.hub, [
    process.execPath,
    plain,
    'track',
    `${trackerPort}`
  ])
  const procs: NamespaceProcess[] = []
  try {
    await tracking.next(startMs)
    procs.push(
      new NamespaceProcess(seedHost, aria2(dirname(file), torrent, ['--check-integrity=true']))
    )
    await sleep(3_000)
    const folders = hosts.map((_, i) => join(scratch, `aria-${i}`))
    for (const folder of folders) await mkdir(folder)
    const meter = new Meter(net, procs)
    await meter.start()
    const flags = folders.map((folder) => `${folder}.done`)
    for (const [i, host] of hosts.entries()) {
      const hooked = [`--on-bt-download-complete=${hook}`]
      const env = { BENCH_DONE: flags[i] ?? '' }
      procs.push(new NamespaceProcess(host, aria2(folders[i] ?? '', torrent, hooked), env))
    }
    const doneS = await Promise.all(
      flags.map(async (flag) => {
        await waitForFile(flag)
        return meter.seconds
      })
    )
    return await meter.outcome(setting, 'aria2 (BitTorrent)', doneS)
  } finally {
    for (const proc of [...procs, tracking]) await proc.stop()
  }
}

function aria2(folder: string, torrent: string, more: readonly string[]): readonly string[] {
  const quiet = ['--quiet=true', '--enable-dht=false', '--bt-enable-lpd=false']
  const seeding = ['--seed-ratio=0.0', '--bt-max-peers=0', '--file-allocation=none']
  return ['aria2c', ...quiet, ...seeding, ...more, '-d', folder, torrent]
}

async function waitForFile(path: string): Promise<void> {
  await waitFor('aria2 to finish', () => existsSync(path), { timeoutMs: limitMs, everyMs: 50 })
}
