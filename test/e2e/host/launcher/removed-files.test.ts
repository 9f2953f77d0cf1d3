// The app keeps serving when its executable, tree or home is removed or moved.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, readFile, rename, rm, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import test from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import { startTime } from '../../../../lib/host/launcher/process/pid-files.ts'
import { copyNode } from '../../../support/host/copy-node.ts'
import { httpGet } from '../../../support/host/http-load.ts'
import { LauncherRig, openRig } from '../../../support/host/launcher-rig.ts'
import { removeTree } from '../../../support/remove-tree.ts'

const [v1, v2] = ['1'.repeat(52), '2'.repeat(52)]
const slow = { timeout: 180_000 }

/** The pid of the idle stand-in daemon. */
async function daemonPid({ home }: LauncherRig): Promise<number> {
  for (;;) {
    const text = await readFile(join(home.run, 'pids', 'daemon'), 'utf8').catch(() => '{}')
    // The launcher wrote this pid file.
    const { pid } = JSON.parse(text === '' ? '{}' : text) as { readonly pid?: number }
    if (pid !== undefined && startTime(pid) !== null) return pid
    await sleep(20)
  }
}

test('an executable deleted, linked or moved while it runs does no harm', slow, async (t) => {
  const folder = await t.tmp()
  const program = await copyNode(process.execPath, join(folder, 'prefix'))
  const link = join(folder, 'node')
  await symlink(program, link)
  const rig = await LauncherRig.open(folder, [], link)
  t.teardown(async () => await rig.close())
  for (const [release, name] of [
    [v1, 'one'],
    [v2, 'two']
  ] as const) {
    await rig.install(release, 'steady', { start: ['node', 'server.mjs', name] })
  }
  await rig.serve('a', v1)
  const port = await rig.port()

  await rm(program)
  removeTree(rig.home.tree(v1))
  t.is(await httpGet(port), 'one', 'the running app is unaffected')
  const before = await daemonPid(rig)
  process.kill(before, 'SIGKILL')
  while ((await daemonPid(rig)) === before) await sleep(20)
  t.pass('a daemon that exited is restarted')
  await rig.overlap('b', v2)
  t.is(await httpGet(port), 'two', 'handover still works')

  const moved = join(folder, 'moved')
  await mkdir(moved)
  await rename(rig.home.path, join(moved, 'home'))
  t.is(await httpGet(port), 'two', 'the home can be renamed')
  const script = fileURLToPath(new URL('../../../support/host/launch.js', import.meta.url))
  const second = [script, join(moved, 'home'), process.execPath, '-e', '0']
  const [code] = (await once(spawn(process.execPath, second, { stdio: 'ignore' }), 'exit')) as [
    number
  ]
  t.is(code, 1, 'the moved home is still locked')
  await rig.close()

  const movedRig = await openRig(t, moved)
  await movedRig.serve('a', v2)
  t.is(await httpGet(await movedRig.port()), 'two', 'the node starts at the new path')
})
