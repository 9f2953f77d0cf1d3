/** Kills the daemon at each step of an upgrade under a real launcher. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import test from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { decodePointer } from '../../../../lib/core/records/current-pointer.ts'
import { releases } from '../../../support/host/test-daemon.ts'
import { queryLauncher } from '../../../support/daemon/running-node.ts'

/** The edges of a successful upgrade. */
const edges = '1 2 3 4 6 7 13 14 15 16 17 18'.split(' ')

test('an upgrade completes without disturbing the app if the daemon is killed at any edge', async (t) => {
  const path = join(await t.tmp(), 'home')
  await mkdir(path, { mode: 0o700 })
  const daemon = [
    process.execPath,
    fileURLToPath(new URL('../../../support/host/upgrade-daemon.js', import.meta.url)),
    path,
    process.cwd()
  ]
  const launcher = spawn(
    process.execPath,
    [fileURLToPath(new URL('../../../support/host/launch.js', import.meta.url)), path, ...daemon],
    {
      stdio: 'ignore',
      env: { ...process.env, OTA_CRASH_AFTER_EDGE: edges.map((edge) => `${edge}:1`).join(',') }
    }
  )
  t.teardown(() => launcher.kill('SIGTERM'))
  const disk = realDisk()
  let pid: number | null = null
  let pids = new Set<number>()
  for (;;) {
    await sleep(200)
    // Read first, so that the last view is no older than the commit.
    const bytes = await disk.read(join(path, 'current'))
    const view = await queryLauncher(path)
    for (const slot of [view?.slots.a, view?.slots.b]) {
      if (slot?.release === releases.good && slot.pid !== null) pids.add(slot.pid)
      if (slot?.release === releases.better && slot.pid !== null) pid = slot.pid
    }
    if (bytes === null) pids = new Set()
    const pointer = bytes === null ? null : decodePointer(bytes)
    const isOver = pointer?.release === releases.better && pointer.phase === 'committed'
    const crashMarkers = (await listFolder(join(path, 'run'))).filter((name) =>
      name.startsWith('crashed-')
    )
    // The last kill can precede the switch of traffic, which the next daemon then makes.
    const isRouted = view?.routed && view.slots[view.routed]?.release === releases.better
    if (isOver && crashMarkers.length === edges.length && isRouted) break
  }
  t.ok(pids.size <= 1, 'the active version kept its process through every kill')
  const { slots, routed } = (await queryLauncher(path)) ?? {
    slots: { a: null, b: null },
    routed: 'a'
  }
  t.is(slots[routed ?? 'a']?.release, releases.better)
  t.is(slots[routed ?? 'a']?.pid, pid)
  t.ok((await readFile(join(path, 'journal'), 'utf8')).length > 0)
  launcher.kill('SIGTERM')
  const [code] = await once(launcher, 'exit')
  t.is(code, 0)
})

async function listFolder(folder: string): Promise<readonly string[]> {
  return await realDisk().list(folder)
}
