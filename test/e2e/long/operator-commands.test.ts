// Tests operator commands and startup errors on real nodes.
import test from 'brittle'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { run, type Ended } from '../../demo/processes.ts'
import {
  installFirst,
  isSettled,
  writeAppRelease,
  createTestFleet,
  phaseOf,
  plan,
  runs,
  until,
  runNodeCommand as say
} from '../../support/fleet/test-fleet.ts'

const pickReason = ({ release, why }: { release: string; why: string }) => ({ release, why })

test(
  'hold, why, unhold and rollback work, and a rollback survives a restart',
  { timeout: 240_000 },
  async (t) => {
    const testbed = await createTestFleet(t, 3)
    const { ceremony, fleet } = testbed
    const [first, second] = [
      await writeAppRelease(testbed, '1.0.0'),
      await writeAppRelease(testbed, '2.0.0')
    ]
    await installFirst(testbed, first)
    const node = fleet.members[0]!
    t.is((await say(node, 'hold')).exit, 0)
    const again = await say(node, 'hold')
    t.is(again.exit, 0, 'hold is idempotent')
    t.is(again.final?.data['changed'], false)

    const release = await ceremony.release(second, { plan, seeds: 2 })
    await until(fleet, 'rollout among the others', () => fleet.members.slice(1).every(runs(second)))
    t.ok(runs(first)(node) && node.status?.held)
    const held = await say(node, 'why', release.slice(0, 8))
    t.is(held.exit, 0)
    t.is(held.final?.data['first'], 'hold')
    t.is((await say(node, 'unhold')).exit, 0)
    await until(fleet, 'the held node', () => isSettled(second)(node))
    await until(fleet, 'end of the rollout', () =>
      fleet.members.every((member) => phaseOf(member, release) === 'completed')
    )

    const rollback = await say(node, 'rollback')
    t.is(rollback.exit, 0, rollback.stderr)
    t.is(rollback.final?.data['from'], release)
    await until(fleet, 'the rollback', () => isSettled(first)(node))
    t.alike(node.status?.quarantine.map(pickReason), [{ release, why: 'own' }])
    const attempts = node.status?.attempts
    await fleet.stopOne(node)
    fleet.start(node)
    await until(fleet, 'restart', () => (node.status?.peers ?? 0) > 0)
    const startMs = performance.now()
    await until(fleet, 'four seconds', () => performance.now() - startMs > 4_000)
    t.ok(runs(first)(node), 'it keeps the old version after a restart')
    t.alike(node.status?.attempts, attempts, 'the release is not tried again')
    t.alike(node.status?.quarantine.map(pickReason), [{ release, why: 'own' }])
    t.is((await say(node, 'why', release.slice(0, 8))).final?.data['first'], 'quarantine')
    t.ok(fleet.members.slice(1).every(runs(second)), 'the other nodes do not roll back')
    const twice = await say(node, 'rollback')
    t.is(twice.exit, 14)
    t.is(twice.final?.code, 'ROLLBACK_REFUSED')

    const duplicate = await ota(['run', '--home', node.home], node.home)
    t.is(duplicate.exit, 30)
    t.is(duplicate.final?.code, 'LOCKED')
    t.ok(duplicate.stderr.includes(`is run by process ${node.launcher?.pid}`))
    t.ok(runs(first)(node), 'the first launcher is unaffected')
  }
)

test('startup errors give a clear message and the documented exit code', async (t) => {
  const home = join(await t.tmp(), 'home')
  await mkdir(home)
  const noDaemon = await ota(['status', '--home', home], home)
  t.is(noDaemon.exit, 75)
  t.ok(noDaemon.stderr.includes('no daemon answers at'))
  t.ok(noDaemon.stderr.includes('hint: start it with: ota-node run'))
  const noNetwork = await ota(['run', '--home', home], home)
  t.is(noNetwork.exit, 2)
  t.ok(noNetwork.stderr.includes('error: no network is configured'))

  const config = join(home, 'ota-node.toml')
  for (const [text, message] of [
    ['levle = "auto"\n', `levle (${config}:1): unknown key, did you mean "level"?`],
    ['level = "always"\n', `level (${config}:1): `],
    ['[swarm]\nport = 70000\n', `swarm.port (${config}:2): `],
    ['network = [\n', `${config}:2 is not valid TOML: `],
    ['network = "hello"\n', 'hello']
  ] as const) {
    await writeFile(config, text)
    const result = await ota(['run', '--home', home], home)
    t.is(result.exit, 2, text.trim())
    t.ok(result.stderr.includes(message), result.stderr.split('\n')[0])
  }
})

async function ota(args: readonly string[], cwd: string): Promise<Ended> {
  return await run('ota-node', args, { cwd })
}
