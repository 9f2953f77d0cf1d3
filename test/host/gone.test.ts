// Package managers replace and remove what runs, and people move folders: nobody is served worse.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { constants, copyFile, mkdir, readFile, rename, rm, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import test from 'brittle'
import { startTime } from '../../lib/host/launcher/pids.ts'
import { ask } from './load.ts'
import { later, Rig } from './rig.ts'

const [one, two] = ['1'.repeat(52), '2'.repeat(52)]
const patient = { timeout: 180_000 }

/** The process that stands as the daemon; it only waits. */
async function daemonOf({ home }: Rig): Promise<number> {
  for (;;) {
    const text = await readFile(join(home.run, 'pids', 'daemon'), 'utf8').catch(() => '{}')
    // the shape is that of our own note
    const { pid } = JSON.parse(text === '' ? '{}' : text) as { readonly pid?: number }
    if (pid !== undefined && startTime(pid) !== null) return pid
    await later(20)
  }
}

test('an executable deleted, linked or moved while it runs does no harm', patient, async (t) => {
  const folder = await t.tmp()
  const [program, link] = [join(folder, 'node-20'), join(folder, 'node')]
  await copyFile(process.execPath, program, constants.COPYFILE_FICLONE)
  await symlink(program, link)
  const at = await Rig.open(folder, [], link)
  t.teardown(async () => await at.close())
  for (const [release, name] of [
    [one, 'one'],
    [two, 'two']
  ] as const) {
    await at.install(release, 'steady', { start: ['node', 'server.mjs', name] })
  }
  await at.serve('a', one)
  const port = await at.port()

  await rm(program)
  await rm(at.home.tree(one), { recursive: true })
  t.is(await ask(port), 'one', 'what runs needs no file')
  const before = await daemonOf(at)
  process.kill(before, 'SIGKILL')
  while ((await daemonOf(at)) === before) await later(20)
  t.pass('a daemon that ended is started again')
  await at.overlap('b', two)
  t.is(await ask(port), 'two', 'and sockets are handed on')

  const moved = join(folder, 'moved')
  await mkdir(moved)
  await rename(at.home.path, join(moved, 'home'))
  t.is(await ask(port), 'two', 'its folder has another name')
  const script = fileURLToPath(new URL('./launch.js', import.meta.url))
  const second = [script, join(moved, 'home'), process.execPath, '-e', '0']
  const [code] = (await once(spawn(process.execPath, second, { stdio: 'ignore' }), 'exit')) as [
    number
  ]
  t.is(code, 1, 'nobody else takes that home meanwhile')
  await at.close()

  const there = await Rig.open(moved)
  t.teardown(async () => await there.close())
  await there.serve('a', two)
  t.is(await ask(await there.port()), 'two', 'it begins anew where it lies now')
})
