// Data releases on a real launcher and deployer.
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { linkedRelease, readDataView } from '../../../../lib/host/deploy/runners/data/data-link.ts'
import { disk } from '../../../support/core/artifact/trees.ts'
import { dataId, DataNode } from '../../../support/host/data-node.ts'
import { releases } from '../../../support/host/test-daemon.ts'
import { until } from '../../../support/wait.ts'

const slow = { timeout: 120_000 }
const hour = 3_600_000
const [a, b, c] = [dataId('a'), dataId('b'), dataId('c')]

test('data is switched, rolled back and cleaned up', slow, async (t) => {
  // The second validation also checks that it runs before the switch.
  const validate = 'test "$(cat page)$(cat ../../data/page)$COLOUR" = babrown'
  const node = await DataNode.create(t, { a: {}, b: { validate }, c: {} })
  const forPrograms = { command: ['missing'], handover: 'exclusive', shadow: 'require' } as const
  node.local = { ...node.local, ...forPrograms, env: { COLOUR: 'brown' } }
  await node.start()
  await node.install(a)
  t.is(node.page, 'a')
  await node.install(b)
  t.is(node.page, 'b', 'settings for programs do not apply')
  t.alike((await node.daemon.deployer.view()).slots.b, null, 'no process runs')

  node.daemon.dispatch({ tag: 'rollback' })
  await node.daemon.until(({ op, pointer }) => op === null && pointer?.release === a)
  t.is(node.page, 'a')
  await node.install(c)
  const trees = readdirSync(join(node.home, 'versions')).filter((name) => !name.includes('.'))
  t.alike([node.page, trees], ['c', [a, c]])
  node.daemon.dispatch({ tag: 'fleet-rollback', release: c, atMs: 0, why: 'aborted' })
  await node.daemon.until(({ op, pointer }) => op === null && pointer?.release === a)
  t.is(node.page, 'a', 'an abort brings the old data back')
})

test('a failed validation keeps the old data and counts against the release', slow, async (t) => {
  const samples = {
    b: { validate: 'echo bad checksum; exit 3' },
    c: { validate: 'sleep 600', timeout: 1 },
    d: { validate: 'chmod u+w page; echo x > page' },
    e: { validate: 'kill -9 $$' }
  }
  const node = await DataNode.create(t, { a: {}, ...samples })
  await node.start()
  await node.install(a)
  for (const letter of Object.keys(samples)) {
    await node.install(dataId(letter))
    const { result, why, reason } = node.daemon.reports.at(-1) ?? {}
    t.alike([node.page, result, why, reason], ['a', 'failed', 'own', 'validation'], letter)
  }
  const { all } = node.daemon.deployer.failures
  t.alike(
    all.map(({ message }) => message.replace('the validation command ', '')),
    [
      'exited with code 3',
      'did not finish within 1 s',
      'changed the files of the release',
      'was killed by SIGKILL'
    ]
  )
  t.is(all[0]?.output, 'bad checksum\n')
})

test('a halt or a restart during the validation leaves the old data', slow, async (t) => {
  const validate = 'echo $$ > "$TMPDIR/pid.tmp"; mv "$TMPDIR/pid.tmp" "$TMPDIR/pid"; exec sleep 600'
  const node = await DataNode.create(t, { a: {}, b: { validate } })
  const pidFile = join(node.home, 'tmp/app/pid')
  const interrupt = async (action: () => unknown): Promise<void> => {
    await until(() => existsSync(pidFile))
    const pid = readFileSync(pidFile, 'utf8').trim()
    rmSync(pidFile)
    await action()
    await until(() => !existsSync(`/proc/${pid}`))
  }
  await node.start()
  await node.install(a)
  await node.daemon.upgradeTo(b)
  await interrupt(() => node.start())
  t.alike([node.page, node.daemon.state?.op?.state], ['a', 'waiting'])
  node.daemon.dispatch({ tag: 'upgrade', release: b, ground: 'turn' })
  await interrupt(() => node.daemon.dispatch({ tag: 'halted', release: b, why: 'halted' }))
  await node.settle()
  t.alike([node.page, node.daemon.reports.at(-1)?.why], ['a', 'fleet'])
})

test('restarts during the trial restore the link and are no failure', slow, async (t) => {
  const node = await DataNode.create(t, { a: {}, b: { trialMs: hour } })
  await node.start()
  await node.install(a)
  await node.daemon.upgradeTo(b)
  await node.daemon.until(({ op }) => op?.state === 'trial' && !op.warm)
  for (const isReboot of [false, true, true, false]) {
    if (isReboot) await node.stop()
    // As after a crash between the pointer and the link.
    rmSync(join(node.home, 'data'))
    if (isReboot) symlinkSync(`versions/${a}`, join(node.home, 'data'))
    await node.start()
    const { op, slots, live } = await node.daemon.until(() => true)
    t.alike([node.page, op?.state, slots[live]?.status], ['b', 'trial', 'healthy'])
  }
  node.daemon.dispatch({ tag: 'rollback' })
  await node.daemon.until(({ op }) => op === null)
  t.is(node.page, 'a')
})

test('other users can read the data and nothing else', slow, async (t) => {
  const node = await DataNode.create(t, { a: {} })
  writeFileSync(join(node.home, 'ota-node.toml'), '', { mode: 0o644 })
  await node.start()
  await node.install(a)
  const mode = (name: string): number => statSync(join(node.home, name)).mode & 0o777
  t.alike(['', 'versions', 'data'].map(mode), [0o711, 0o711, 0o555])
  const exposed = readdirSync(node.home).filter((name) => (mode(name) & 0o077) !== 0)
  t.alike(exposed, ['data', 'release', 'versions'])
  const view = { path: join(node.home, 'data'), release: a, closedFolder: null }
  t.alike(await readDataView(disk, node.home), view)
  await disk.chmod(join(node.home, '..'), 0o700)
  t.is((await readDataView(disk, node.home))?.closedFolder, join(node.home, '..'))
})

test("an operator's own folder named data is kept, and blames the host", slow, async (t) => {
  const node = await DataNode.create(t, { a: {} })
  mkdirSync(join(node.home, 'data'))
  writeFileSync(join(node.home, 'data/page'), 'mine')
  await node.start()
  await node.install(a)
  t.alike([node.page, node.daemon.reports.at(-1)?.why], ['mine', 'host'])
  t.ok(node.daemon.deployer.failures.all[0]?.message.includes('is in the way'))
})

test('a program and data can replace each other', slow, async (t) => {
  const node = await DataNode.create(t, { a: {}, b: { validate: 'false' }, c: {} })
  const view = async () => await node.daemon.deployer.view()
  const pids = async () => Object.values((await view()).slots).flatMap((slot) => slot?.pid ?? [])
  await node.start()
  await node.install(a)
  await node.install(releases.crashing)
  t.is(node.page, 'a', 'a failed program leaves the data')
  await node.install(releases.good)
  t.is(await linkedRelease(disk, node.home), null)
  const running = await pids()
  await node.install(b)
  t.alike([node.page, await pids()], [null, running], 'failed data leaves the program')
  await node.install(c)
  t.alike([node.page, await pids(), (await view()).listens], ['c', [], {}])
  node.daemon.dispatch({ tag: 'rollback' })
  await node.daemon.until(({ op, pointer }) => op === null && pointer?.release === releases.good)
  t.alike([node.page, (await pids()).length], [null, 1])
})
