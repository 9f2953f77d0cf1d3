import * as fs from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import test from 'brittle'
import { assertContract } from '../../support/compat/contract.ts'
import { enterOwnNetwork } from '../../support/own-network.ts'
import { VERSION } from '../../../lib/core/base/package-version.ts'
import { current, lastRelease, released, serverReleases, sampleOf } from './builds.ts'
import { restoreHomes } from './homes.ts'
import {
  install,
  mockSystemd,
  readServers,
  release,
  serverArchive,
  services,
  startServers,
  stopServers
} from './servers.ts'
import { Workspace } from './workspace.ts'

const skip = process.arch !== 'x64' || !enterOwnNetwork(['ip', 'runc', 'slirp4netns'])

for (const version of sampleOf(serverReleases)) {
  test(
    `services of ${version.name} with private releases, persistent paths and a container open and work`,
    { skip, timeout: 540_000 },
    async (t) => {
      const w = new Workspace()
      t.teardown(() => w.close())
      restoreHomes(w, serverArchive(version))
      assertContract(t, `${version.fixtures}server-homes.json`, await readServers(w, current))

      await stopServers(w)
      t.alike(
        await startServers(w, await released(lastRelease)),
        ['3-12-12-hello-4711', '112'],
        'the old daemon runs what the new one installed'
      )
    }
  )
}

/** Replaces the installed files as a package manager does, leaving none of the earlier version. */
function installPackage(folder: string, root: string): void {
  fs.rmSync(folder, { recursive: true, force: true })
  for (const path of ['dist/bin', 'dist/lib', 'package.json']) {
    fs.cpSync(join(root, path), join(folder, path), { recursive: true })
  }
  fs.symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
}

test(
  'running services of the last release are upgraded in place, and then take releases, without losing a request',
  { skip, timeout: 540_000 },
  async (t) => {
    const w = new Workspace()
    t.teardown(() => w.close())
    restoreHomes(w, serverArchive(lastRelease))
    mockSystemd(w)
    const old = await released(lastRelease)
    const root = w.path('package')
    installPackage(root, old.root)
    await startServers(w, { ...old, root })

    const load = { isDone: false, answers: new Set<string>() }
    const clients = services.map(async (name) => {
      while (!load.isDone) {
        load.answers.add(
          await w.app(name, '/').catch((error: unknown) => `${name}: ${String(error)}`)
        )
        await sleep(20)
      }
    })
    try {
      installPackage(root, current.root)
      for (const name of services) w.reload(name)
      for (const name of services) {
        await w.until(`${name} has a new daemon`, () => w.events(name, 'ready').length === 2)
        await w.settled(name, { daemon: VERSION })
      }
      // The old launchers now spawn the new container starter and the new HTTP proxy.
      const handover = { class: 'overlap', proxy: 'hold', warm: 0, observe: 0.5, linger: 0 }
      await release(w, current, 'shop', { n: 3, handover })
      await release(w, current, 'box', { n: 3 })
      await install(w, current, { shop: 3, box: 3 })
      await w.until('both answer as version 3', () => load.answers.size >= 4)
    } finally {
      load.isDone = true
      await Promise.all(clients)
    }
    t.alike([...load.answers].toSorted(), [
      '2-12-12-hello-4711',
      '212',
      '3-12-12-hello-4711',
      '312'
    ])
  }
)
