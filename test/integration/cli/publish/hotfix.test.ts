// What `release` signs with `--now` and for a `verify` command, and which builds gave way in the queue.
import test, { type TestContext } from 'brittle'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import { planRules } from '../../../../lib/core/evidence/modes.ts'
import { hasVerify } from '../../../../lib/core/records/authority/pace-extension.ts'
import { admittedReleases } from '../../../../lib/core/trust/state/release-order.ts'
import { openContext } from '../../../../lib/publisher/open-context.ts'
import { wasSkippedForNewer } from '../../../../lib/publisher/release/queue.ts'
import { requireAuthority } from '../../../../lib/publisher/trust-store.ts'
import { InProcessSigners, useFastKeyDerivation } from '../../../support/cli/in-process-cli.ts'
import { acceptedFindingsOf } from '../../../../lib/core/records/authority/policy-extensions.ts'

useFastKeyDerivation()

const slow = { timeout: 180_000 }
const offline = ['--alone', '-y', '--nodes', '5']

async function solo(t: TestContext, ota: object = {}) {
  const signers = new InProcessSigners(await t.tmp())
  await signers.must('a', 'init', '--name', 'demo', '--solo')
  const publisher = openContext(signers.person('a').home, {})
  const run = async (...args: string[]) => {
    const result = await signers.run('a', ...args, ...offline)
    const { trustState } = await requireAuthority(publisher)
    const fleet = { trustState, pool: new Pool(trustState), nowMs: Date.now() }
    return { ...result, fleet, known: admittedReleases(trustState, 'stable')[0]! }
  }
  const publish = async (version: string, ...flags: string[]) => {
    signers.writeBuild('build', version, ota)
    return await run('release', 'file:build', '--no-patches', ...flags)
  }
  return { signers, run, publish }
}

test('--now ends the unfinished rollout, also of the same files, once', slow, async (t) => {
  const { publish } = await solo(t)
  await publish('1')
  t.is((await publish('1', '--now')).known.body.seq, 1, 'files in service need no hotfix')
  const second = await publish('2')
  t.is((await publish('2', '--now', '--fixes', '2')).exit, 2)
  const { known, stdout, stderr } = await publish('2', '--now')
  t.alike([known.body.seq, known.body.supersedes], [3, second.known.id])
  const { isImmediate, needsFirstSuccess } = planRules(known.body.policy)
  t.ok(isImmediate && needsFirstSuccess)
  t.absent((stdout + stderr).includes('skip the queue'))
  t.is((await publish('2', '--now')).known.body.seq, 3)
})

test('verify keeps a release from older nodes, and is left out of a rollback', slow, async (t) => {
  const { run, publish } = await solo(t, { verify: { run: ['true'] } })
  const { policy } = (await publish('1')).known.body
  t.alike([hasVerify(policy), policy.targeting.requires.daemon], [true, '0.32.0'])
  t.ok(hasVerify((await publish('2', '--now')).known.body.policy))
  const { body } = (await run('rollback')).known
  t.alike([body.label, hasVerify(body.policy)], ['1', false])
})

test('a verify command that cannot work is refused before anything is signed', slow, async (t) => {
  const commands = [['./missing'], ['curl', '${PORT_ADMIN}'], []]
  for (const verify of [
    './test',
    ...commands.map((run) => ({ run })),
    { run: ['true'], timeout: 0 }
  ]) {
    const { exit, known } = await (await solo(t, { verify })).publish('1')
    t.alike([exit, known], [15, undefined], JSON.stringify(verify))
  }
})

test('a build gives way to a newer one, but not to a rollback or to its fix', slow, async (t) => {
  const { run, publish } = await solo(t)
  await publish('1')
  const [second, third] = [await publish('2'), await publish('3')]
  t.ok(wasSkippedForNewer(third.fleet, second.known))
  t.absent(wasSkippedForNewer(third.fleet, third.known))
  const givesWayAfter = (...reports: readonly object[]): boolean => {
    const nodes = reports.map((report) => ({
      arm: 'canary',
      result: { kind: 'passed', age: 1, failures: 0, finding: 'healthy', ...report }
    }))
    const own = {
      aggregate: () => ({ n: nodes.length, done: 0, failed: 0, held: 0 }),
      reporters: () => nodes
    }
    const pool = new Proxy(third.fleet.pool, {
      get(real, key): unknown {
        const value: unknown = Reflect.get(key in own ? own : real, key)
        return typeof value === 'function' ? value.bind(real) : value
      }
    })
    return wasSkippedForNewer({ ...third.fleet, pool }, second.known)
  }
  const measured = { finding: 'measured' }
  t.ok(givesWayAfter(measured, measured), 'it has passed wherever it ran')
  for (const other of [
    {},
    { kind: 'failed' },
    { kind: 'retrying', failures: 1 },
    { kind: 'trying', age: 2 }
  ])
    t.absent(givesWayAfter(measured, other), JSON.stringify(other))
  const fix = await publish('4', '--fixes', '3')
  t.absent(wasSkippedForNewer(fix.fleet, third.known))
  t.absent(wasSkippedForNewer((await run('rollback', '--to', '1')).fleet, fix.known))
})

test('--accept is signed for one release, and its review says so', slow, async (t) => {
  const { publish } = await solo(t)
  await publish('1')
  t.is((await publish('2', '--accept', 'crashes')).exit, 2)
  const { known, stdout, stderr } = await publish(
    '2',
    '--now',
    '--accept',
    'resource-use,idle-worker'
  )
  t.alike(acceptedFindingsOf(known.body.policy.ext), ['idle-worker', 'resource-use'])
  t.ok((stdout + stderr).includes('accepts findings of idle-worker, resource-use'))
  t.alike(acceptedFindingsOf((await publish('3')).known.body.policy.ext), [])
  t.is((await publish('3', '--accept', 'idle-worker')).known.body.seq, 4, 'also for the same files')
})
