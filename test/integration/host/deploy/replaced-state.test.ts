/** An operator restores `state/live`, or moves it to another disk, while the node is stopped. */
import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { noop } from '../../../../lib/core/base/noop.ts'
import { adoptLive } from '../../../../lib/host/deploy/trees/adopt-live.ts'
import { Home } from '../../../../lib/host/deploy/home/home.ts'
import { Confinement } from '../../../../lib/host/launcher/process/confinement.ts'
import type { SpawnOrder } from '../../../../lib/host/launcher/types.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { openOrdersNode } from '../../../support/host/orders-app.ts'

const gen = '1-1'
const restore = 'mv live live.old; mkdir live; tar -xf $ROOT/snapshot.tar -C live'

function inState(home: string, script: string): void {
  const ROOT = join(home, '..')
  const snapshot =
    'mkdir -p $ROOT/s; echo restored > $ROOT/s/orders; tar -cf $ROOT/snapshot.tar -C $ROOT/s .'
  const env = { ...process.env, ROOT }
  execFileSync('sh', ['-ec', `${snapshot}; ${script}`], { cwd: join(home, 'state'), env })
}

async function openHome(t: TestContext) {
  const root = fs.realpathSync(await t.tmp())
  const [disk, path] = [realDisk(), join(root, 'home')]
  const home = new Home(disk, path)
  await home.prepare()
  await home.gens.linkLive(
    await home.gens.fresh({ schema: 1, class: 'external', from: null, op: 1 })
  )
  inState(path, 'echo earlier > live/orders; touch -d "1 hour ago" live/orders')
  const context = { clock: new DrivenClock(), disk, log: noop, home }
  /** What a start of the node does. Returns the fault, or the data that the app gets. */
  const start = async (): Promise<string> => {
    await home.gens.linkLive(gen)
    await home.gens.sweep()
    const fault = await adoptLive(context, gen, null)
    const { state } = home.places('release', gen)
    if (fault === null) t.is(fs.realpathSync(join(path, 'state/live')), fs.realpathSync(state))
    return fault ?? fs.readFileSync(join(state, 'orders'), 'utf8').trim()
  }
  const hasEarlier = (): boolean =>
    execFileSync('sh', ['-c', 'grep -rl earlier . || true'], { cwd: root }).length > 0
  return { root, path, home, start, hasEarlier }
}

const moved = 'mv 1-1 $ROOT/disk; ln -sfn $ROOT/disk live'
const outcomes: readonly (readonly [script: string, expected: RegExp])[] = [
  [restore, /^restored$/],
  ['rm live; cp -a $ROOT/s live', /^restored$/],
  ['cp -a $ROOT/s live.tmp; ln -sfn live.tmp live', /^restored$/],
  ['ln -sfn $ROOT/s live', /^restored$/],
  ['ln -sfn ../../s/ live', /^restored$/],
  [moved, /^earlier$/],
  ['mkdir $ROOT/disk; mv live/* $ROOT/disk; rm live; ln -s $ROOT/disk live', /^earlier$/],
  ['mv 1-1 $ROOT/disk; ln -s $ROOT/disk 1-1', /^earlier$/],
  ['ln -sfn $PWD/1-1/ live', /^earlier$/],
  ['rm live', /^earlier$/],
  ['rm live; touch live', /^earlier$/],
  ['mv live $ROOT/disk; ln -s $ROOT/disk live', /only the link was moved .* mv -T /],
  ['ln -sfn $ROOT/unmounted/state live', /which is missing; mount/],
  ['mkdir -p $ROOT/disk/lost+found; ln -sfn $ROOT/disk live', /has no files/],
  ['mv live live.old; mkdir live', /has no files/],
  [
    'tar -cf $ROOT/a.tar live; rm live; mkdir live; tar -xf $ROOT/a.tar -C live',
    /nothing but "live"/
  ],
  ['rm live; cp $ROOT/snapshot.tar live', /not a folder/],
  [`${restore}; touch -d "1 minute" 1-1/orders`, /the app has written to .* since/],
  ['mkdir ../copies; cp -a $ROOT/s ../copies/s; ln -sfn ../copies/s live', /deletes files itself/],
  ['ln -sfn $ROOT live', /deletes files itself/]
]

test("the app gets the operator's data or does not start, and the earlier data stays", async (t) => {
  for (const [script, expected] of outcomes) {
    const { path, start, hasEarlier } = await openHome(t)
    inState(path, script)
    const [first, second] = [await start(), await start()]
    t.ok(expected.test(first) && second === first, `${script}: ${first}`)
    t.ok(hasEarlier())
  }
})

test('the renamed link has the earlier data, so deleting it is safe', async (t) => {
  const { path, start } = await openHome(t)
  inState(path, restore)
  await start()
  t.is(fs.readFileSync(join(path, 'state/live.old/orders'), 'utf8'), 'earlier\n')
  t.is(fs.statSync(join(path, 'state/live')).mode & 0o777, 0o700)
  inState(path, 'rm -rf live.old/')
  t.is(await start(), 'restored')
})

test('moved data is not replaced by its empty mount point, nor deleted after a migration', async (t) => {
  const { root, path, home, start, hasEarlier } = await openHome(t)
  const launcher = new Confinement({ home: path }, noop)
  await launcher.init()
  const order = {
    release: 'r',
    gen,
    argv: ['true'],
    env: process.env,
    cwd: '/'
  } as unknown as SpawnOrder
  const isRefused = async () => (await launcher.confine('a', order)) === 'ENODEV'
  inState(path, moved)
  t.ok(await isRefused(), 'the launcher waits for the daemon')
  await start()
  for (const script of ['mv $ROOT/disk $ROOT/away', 'mkdir $ROOT/disk']) {
    inState(path, script)
    t.ok(/missing or empty/.test(await start()) && (await isRefused()), script)
  }
  inState(path, 'mv -T $ROOT/away $ROOT/disk')
  t.is(await start(), 'earlier')
  await home.gens.check(gen)
  t.is((await home.stateSize(gen)).entries, 2)
  const next = await home.gens.make({ schema: 2, class: 'snapshot', from: gen, op: 2 })
  await home.gens.seal(next)
  await home.gens.linkLive(next)
  await home.gens.gc([next])
  t.alike(fs.readdirSync(home.gens.folder).toSorted(), [next, `${next}.meta`, 'last', 'live'])
  t.ok(hasEarlier() && fs.existsSync(join(root, 'disk')))
})

test(
  "the app's user gets the data, but cannot choose the folder",
  { skip: process.getuid?.() !== 0 },
  async (t) => {
    const { root, path } = await openHome(t)
    const home = new Home(realDisk(), path, { name: 'app', uid: 4711, gid: 4712 })
    const context = { clock: new DrivenClock(), disk: realDisk(), log: noop, home }
    inState(
      path,
      'mkdir $ROOT/own; cp -a $ROOT/s $ROOT/own/s; chown 4711 $ROOT/own; ln -sfn $ROOT/own/s live'
    )
    t.ok((await adoptLive(context, gen, null))?.includes("belongs to the app's user"))
    t.is(fs.statSync(join(root, 'own/s/orders')).uid, 0)
    for (const script of [restore, 'ln -sfn $ROOT/s live']) {
      inState(path, script)
      t.is(await adoptLive(context, gen, null), null)
      t.is(fs.statSync(join(path, 'state/live/orders')).uid, 4711)
    }
  }
)

test(
  'a real app follows a restore and a move, and waits for the remedy',
  { timeout: 120_000 },
  async (t) => {
    const node = await openOrdersNode(t, 'state', { a: {}, b: {} })
    const { home, host } = node
    const whileStopped = async (script: string): Promise<void> => {
      await host.stop()
      inState(home, script)
      await host.start()
    }
    await node.save('earlier')
    await whileStopped(restore)
    await node.settled()
    t.alike(await node.orders(), ['restored'])

    await whileStopped('mkdir $ROOT/disk; ln -sfn $ROOT/disk live')
    await host.daemon.deployer.idle()
    const { slots } = await host.daemon.deployer.view()
    t.alike([slots.a, slots.b, host.daemon.deployer.persistDisk.faultyPart], [null, null, 'state'])
    inState(home, 'echo moved > $ROOT/orders; mv $ROOT/orders $ROOT/disk')
    await node.settled()
    await node.save('new')
    t.is(await node.install('b'), 'b')
    t.alike([await node.orders(), host.daemon.deployer.persistDisk.fault], [['moved', 'new'], null])
    t.is(fs.readFileSync(join(home, '../disk/orders'), 'utf8'), 'moved\nnew\n')
    t.is((await host.daemon.deployer.copies.store.list()).length, 1)
  }
)
