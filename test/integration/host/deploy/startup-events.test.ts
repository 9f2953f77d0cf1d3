// Launcher events that arrive before the daemon has finished starting.
import { mkdir } from 'node:fs/promises'
import { createServer as createApp } from 'node:http'
import { createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import test from 'brittle'
import type { Event } from '../../../../lib/core/cutover/events.ts'
import {
  noLocalApp,
  makeRunSpec,
  readOtaJson,
  writeRunSpec
} from '../../../../lib/host/deploy/spec/runspec.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { onLines, sendLine, socketPath } from '../../../../lib/host/launcher/unix-socket.ts'
import { Deployer } from '../../../../lib/host/deploy/deployer.ts'
import type { LauncherEvent, LauncherView } from '../../../../lib/host/launcher/types.ts'
import { Home } from '../../../../lib/host/deploy/home/home.ts'
import { makeTree } from '../../../support/host/launcher-rig.ts'
import { runners } from '../../../../lib/host/deploy/runners/registry.ts'
import { listenOnFreePort } from '../../../support/ports.ts'

const facts = { platform: 'linux', arch: 'x64', node: '20.20.2', daemon: '0.1.0' }
const counts = { connections: 0, open: 0, lost: 0 }

/** The view of a launcher running one process of `release`. */
function viewOf(release: string, port: number): LauncherView {
  const started = { release, tree: release, gen: '0-1', pid: 1, ports: { http: port } }
  const runtime = { restart: true, exits: [], live: true, inc: 1, word: null, dropped: 0 }
  const a = { ...started, ...runtime, status: 'up', level: 0 } as const
  const slots = { a, b: null }
  const traffic = { a: counts, b: counts }
  const rest = { routed: 'a', armed: null, listens: {}, traffic, refused: 0 } as const
  return { pid: 1, daemonStarts: 2, slots, ...rest }
}

test('events received during startup are handled in order', async (t) => {
  const app = createApp((_, response) => response.end('ok'))
  t.teardown(() => app.close())
  const port = await listenOnFreePort(app)
  const path = join(await t.tmp(), 'home')
  await mkdir(path, { mode: 0o700 })
  const home = new Home(realDisk(), path)
  await home.prepare()
  await makeTree(home.tree('r'), 'good')
  const ota = await readOtaJson(realDisk(), home.tree('r'))
  await writeRunSpec(
    realDisk(),
    home.runSpec('r'),
    makeRunSpec({ release: 'r', ota }, noLocalApp, facts)
  )

  let daemon: Socket | null = null
  const emit = (event: LauncherEvent): void => {
    if (daemon !== null) sendLine(daemon, event)
  }
  const launcher = createServer((socket) => {
    daemon = socket
    let hasExited = false
    onLines(socket, ({ id, do: command }) => {
      // Like a launcher that cannot run workers and scheduled jobs.
      sendLine(socket, { id, ok: command !== 'processes', ...viewOf('r', port) })
      if (hasExited) return
      hasExited = true
      const exit = { code: 1, signal: null, restarting: true, oom: null }
      emit({ ev: 1, slot: 'a', what: 'exited', ...exit })
    })
  })
  t.teardown(() => launcher.close())
  await new Promise<void>((resolve) => {
    launcher.listen(socketPath(home.run, 'launcher.sock'), resolve)
  })

  const disk = realDisk()
  const remove = disk.remove.bind(disk)
  // Removing snapshots is the last step of startup.
  disk.remove = async (name) => {
    await remove(name)
    if (name !== join(path, 'snapshots')) return
    emit({ ev: 2, slot: 'a', what: 'started', pid: 2, ports: { http: port } })
    // Give the event time to arrive. If it is late, the test passes but covers less.
    for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setImmediate(resolve))
  }
  const deployer = new Deployer(realClock(), disk, () => undefined, {
    home: path,
    runners,
    local: () => noLocalApp,
    facts,
    release: () => null,
    onLost: () => undefined
  })
  t.teardown(async () => await deployer.close(), { order: -1 })
  await deployer.ready()
  const tags: Event['tag'][] = []
  await new Promise<void>((resolve) => {
    deployer.onEvent(({ tag }) => {
      tags.push(tag)
      // Health must be probed again after an exit.
      if (tag === 'healthy' && tags.includes('exited')) resolve()
    })
  })
  t.ok(tags.indexOf('exited') < tags.lastIndexOf('healthy'), tags.join(', '))
})
