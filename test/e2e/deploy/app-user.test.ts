// `[app] user` on new and existing homes. These tests need root.
import { execFile } from 'node:child_process'
import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import test from 'brittle'
import { launchedUser } from '../../../lib/daemon/run/launched-user.ts'
import { realClock } from '../../../lib/host/system/clock.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { Home } from '../../../lib/host/deploy/home/home.ts'
import { applyOwnership, checkOwnersLater } from '../../../lib/host/deploy/home/ownership.ts'
import { Launcher } from '../../../lib/host/launcher/launcher.ts'
import {
  createHome,
  outputAs,
  withHomeAccess
} from '../../../lib/host/sandbox/privileges/home-access.ts'
import type { AppUser } from '../../../lib/host/sandbox/privileges/app-user.ts'
import { copyNode } from '../../support/host/copy-node.ts'
import { until } from '../../support/wait.ts'
import { otherNodes } from '../../support/paths.ts'
import { TestDaemon } from '../../support/host/test-daemon.ts'
import { requestApp, local, tryUpgrade } from '../../support/host/test-host.ts'

const options = { skip: process.getuid?.() !== 0, timeout: 180_000 }
const first = { name: 'first', uid: 4711, gid: 4712 }
const second = { name: 'second', uid: 4713, gid: 4714 }

async function runAs(
  home: string,
  who: AppUser | null,
  use: (node: TestDaemon) => Promise<void>
): Promise<void> {
  const user = who === null ? null : await withHomeAccess(who, home)
  const launcher = new Launcher({ home, user, daemon: ['sleep', '600'] }, () => undefined)
  await launcher.start()
  const node = await TestDaemon.open(home, {
    local: { ...local, shadow: 'require' },
    user: await launchedUser(home, 'edited-since-the-launch')
  })
  try {
    await node.until(({ pointer, slots, live }) => !pointer || slots[live]?.status === 'healthy')
    await node.deployer.idle()
    await use(node)
  } finally {
    await node.close()
    await launcher.stop()
  }
}

test('state survives a shadow, a migration and changes of user', options, async (t) => {
  const parent = await t.tmp()
  const umask = process.umask(0o077)
  t.teardown(() => void process.umask(umask))
  await fs.chmod(parent, 0o700)
  const home = join(parent, 'a b', 'home')
  await createHome(home)
  // As in a private network.
  await fs.mkdir(join(home, 'versions'))
  await fs.chmod(join(home, 'versions'), 0o710)
  await runAs(home, first, async (node) => {
    t.is(await tryUpgrade(node, 'stateful1'), 'stateful1')
    t.is(await requestApp(node, '/a', 'one'), 'kept')
  })
  await runAs(home, second, async (node) => {
    t.is(await requestApp(node, '/b', 'two'), 'kept')
    t.is(await tryUpgrade(node, 'stateful2'), 'stateful2')
    t.is(await requestApp(node, '/c', 'three'), 'kept')
    const { gid, mode } = await fs.stat(join(home, 'versions'))
    t.alike([gid, mode & 0o777], [second.gid, 0o710], 'the first user has lost the releases')
  })
  await runAs(home, null, async (node) => {
    t.is(await requestApp(node, '/ids'), 'a b c')
    for (const gen of ['1-1', '2-2']) await t.execution(node.deployer.home.gens.check(gen))
  })
  t.is((await fs.stat(parent)).mode & 0o777, 0o700, 'the closed parent stays closed')
})

test('ownership covers every generation and nothing outside', options, async (t) => {
  const home = await t.tmp()
  const at = (path: string): string => join(home, path)
  await new Home(realDisk(), home, first).prepare()
  for (const gen of ['1-1', '2-2']) await fs.mkdir(at(`state/${gen}`))
  const files = ['state/1-1/data', 'state/2-2/data', 'tmp/app/file']
  for (const path of [...files, 'key', 'config/app.conf']) {
    await fs.writeFile(at(path), 'text', { mode: 0o600 })
  }
  await fs.link(at('state/1-1/data'), at('state/1-1/alias'))
  await fs.link(at('key'), at('state/1-1/hard'))
  await fs.symlink(at('key'), at('state/1-1/soft'))
  const events: string[] = []
  await applyOwnership(home, first, (event) => void events.push(event))
  for (const path of files) t.is((await fs.stat(at(path))).uid, first.uid, path)
  t.is((await fs.stat(at('key'))).uid, 0)
  t.alike(events, ['owner-not-changed'])
  const config = await fs.stat(at('config/app.conf'))
  t.alike([config.uid, config.gid, config.mode & 0o777], [0, first.gid, 0o640])
  await applyOwnership(home, null, () => undefined)
  for (const path of [...files, 'config/app.conf']) t.is((await fs.stat(at(path))).gid, 0, path)
})

test('a start does not wait for a large folder that has the right owner', options, async (t) => {
  const home = await t.tmp()
  const at = (path: string): string => join(home, path)
  const ownerOf = async (path: string): Promise<number> => (await fs.stat(at(path))).uid
  const apply = (user: AppUser) => applyOwnership(home, user, () => undefined)
  for (const path of ['tmp/app', 'config', 'state', 'persist'])
    await fs.mkdir(at(path), { recursive: true })
  for (let index = 0; index < 300; index++) await fs.writeFile(at(`persist/m${index}`), '')
  t.alike(await apply(first), [], 'a new user gets every file before the start')
  t.is(await ownerOf('persist/m99'), first.uid)

  for (const path of ['key', 'persist/z']) await fs.writeFile(at(path), '')
  await fs.link(at('key'), at('persist/y'))
  const unchecked = await apply(first)
  t.is(await ownerOf('persist/z'), 0)
  const clock = { ...realClock(), after: (_: number, run: () => void) => realClock().after(0, run) }
  const check = checkOwnersLater(unchecked, clock, () => undefined)
  await until(async () => (await ownerOf('persist/z')) === first.uid)
  await check.close()
  t.is(await ownerOf('key'), 0, 'a file outside keeps its owner')

  for (const path of ['persist/a', 'persist/zz']) await fs.writeFile(at(path), '')
  t.alike(await apply(first), [], 'one wrong owner in the sample makes the start wait')
  t.is(await ownerOf('persist/zz'), first.uid)
})

test('a home that cannot be used is refused with the reason', options, async (t) => {
  const top = await t.tmp()
  await fs.mkdir(join(top, 'closed/inner/home'), { recursive: true, mode: 0o700 })
  await fs.symlink(join(top, 'closed/inner'), join(top, 'link'))
  await t.exception(withHomeAccess(first, join(top, 'link/home')), /no search permission/)
  await fs.chown(top, second.uid, second.gid)
  await t.exception(withHomeAccess(first, top), /owned by root/)
})

test('the app gets a copy of a Node that its user cannot reach', options, async (t) => {
  const script = `
    import { environment } from '${import.meta.resolve('../../../lib/host/deploy/spec/environment.js')}'
    import { realDisk } from '${import.meta.resolve('../../../lib/host/system/disk.js')}'
    import { Home } from '${import.meta.resolve('../../../lib/host/deploy/home/home.js')}'
    process.umask(0o077)
    const home = new Home(realDisk(), process.argv[1], ${JSON.stringify(first)})
    await home.prepare()
    process.stdout.write(environment(home.places('a', '0-1'), {}).PATH)`
  // The other Nodes of CI load shared libraries from their prefix.
  for (const program of [process.execPath, ...otherNodes.slice(0, 1)]) {
    const top = await t.tmp()
    const [prefix, home] = [join(top, 'private'), join(top, 'home')]
    await fs.mkdir(prefix, { mode: 0o700 })
    const node = await copyNode(program, prefix)
    const args = ['--input-type=module', '-e', script, home]
    const { stdout } = await promisify(execFile)(node, args)
    const used = await outputAs(first, ['env', `PATH=${stdout}`, 'node', '-p', 'process.execPath'])
    t.is(used, join(home, 'runtime/bin/node'), program)
  }
})
