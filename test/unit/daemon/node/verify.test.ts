// A whole node without traffic, with a simulated clock and a scripted `verify` command.
import test, { type TestContext } from 'brittle'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { withVerify } from '../../../../lib/core/records/authority/pace-extension.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import type { TrafficPort } from '../../../../lib/core/records/measurement.ts'
import type { VerifyPort } from '../../../../lib/core/rollout/analysis/checks/verify.ts'
import { asHotfix } from '../../../../lib/core/rollout/plan/immediate-plan.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { createControlHandlers } from '../../../../lib/daemon/control/handlers.ts'
import { buildFleetReport } from '../../../../lib/daemon/status/publish-status.ts'
import { idOfStatement } from '../../../support/core/statements.ts'
import { NodeHarness } from '../../../support/daemon/node-harness.ts'
import { advance, network, release } from '../../../support/daemon/upgraded-node.ts'

const planOf = (file: object): Policy => readPolicyFile(file, { nodes: 1 }).policy
const idle = { slot: 'a', isRouted: true, http: null, unmeasured: 'no-proxy', metrics: {} } as const

/** Installs a first release. `fails` is asked at the end of each run, with the tested release's number. */
async function openNode(
  t: TestContext,
  fails: (seq: number) => boolean | 'skipped',
  runMs = SECOND,
  firstMs = 20 * MINUTE
) {
  const names: string[] = []
  const runs: { seq: number; signal: AbortSignal }[] = []
  const seqOf = (name: string | null): number => names.indexOf(name ?? '') + 1
  const traffic: TrafficPort = {
    split: async () => false,
    async read() {
      const running = names.length === 0 ? null : (harness?.node.runs() ?? null)
      const app = {
        ...idle,
        release: running ?? '',
        series: running ?? '',
        cpuMs: 0,
        memoryBytes: 1e8
      }
      return { apps: running === null ? [] : [app], split: null }
    }
  }
  const verifyCommand: VerifyPort = {
    run: (_, target, signal) =>
      new Promise((resolve) => {
        const seq = seqOf(target)
        runs.push({ seq, signal })
        harness.clock.after(runMs, () => {
          const result = fails(seq)
          if (result === 'skipped')
            resolve({ failure: null, hasOwnCommand: false, isSkipped: true })
          else resolve({ failure: result ? 'exited with code 22' : null, hasOwnCommand: true })
        })
      })
  }
  let harness: NodeHarness = await NodeHarness.open(network, { traffic, verifyCommand })
  t.teardown(() => harness.close())
  const publish = async (plan = planOf({})): Promise<void> => {
    const statement = release(names.length + 1, { policy: { ...plan, ext: withVerify(plan.ext) } })
    names.push(toZ32(idOfStatement(statement)))
    await harness.deliver(statement)
  }
  await harness.deliver(network.first)
  await publish()
  await harness.node.attach()
  await advance(harness, firstMs)
  const status = async () => await harness.node.status()
  return {
    runs,
    publish,
    status,
    rollBack: async () =>
      await createControlHandlers(harness.node, {} as never, {} as never).command('rollback', {}),
    run: async (ms: number) => await advance(harness, ms),
    state: async () => [seqOf(harness.node.runs()), (await status()).analysis?.state],
    async untilRun(count: number) {
      for (let i = 0; i < 600 && runs.length < count; i++) await advance(harness, SECOND)
    },
    report: async () =>
      buildFleetReport({
        status: await status(),
        why: await harness.node.why(null),
        failures: [],
        name: 'web'
      }),
    async restart() {
      await harness.close()
      const [before, startMs] = [harness, harness.clock.wallMs()]
      const step = before.deployer.recover(true)
      before.deployer.recovered = { ...step, state: { ...step.state, recoveredMs: startMs } }
      harness = await NodeHarness.open(network, { before, traffic, verifyCommand, startMs })
      await harness.node.attach()
    }
  }
}

test('a pass is a measured result, also with the comparison of traffic turned off', async (t) => {
  for (const file of [{}, { analysis: { policy: 'off' } }, { analysis: { policy: 'require' } }]) {
    const node = await openNode(t, () => false)
    await node.publish(planOf(file))
    await node.run(8 * MINUTE)
    t.alike(await node.state(), [2, 'passed'], JSON.stringify(file))
    t.alike(
      node.runs.map(({ seq }) => seq),
      [1, 2]
    )
  }
})

test('a second failure fails the release, and the fleet learns why', async (t) => {
  const node = await openNode(t, (seq) => seq === 2)
  await node.publish()
  await node.run(8 * MINUTE)
  t.alike(await node.state(), [1, 'failed'])
  t.alike(
    node.runs.map(({ seq }) => seq),
    [1, 2, 1, 2, 1]
  )
  const { state, reason } = await node.report()
  t.alike([state, reason?.text], ['failed', 'verify.run exited with code 22'])
})

test('a release waits for the end of an outage, and then passes', async (t) => {
  let isDown = false
  const node = await openNode(t, () => isDown)
  isDown = true
  await node.publish()
  await node.run(10 * MINUTE)
  t.alike(await node.state(), [1, 'outage'])
  t.is((await node.status()).faults?.regression?.finding, 'verify.run exited with code 22')
  isDown = false
  await node.run(10 * MINUTE)
  t.alike(await node.state(), [2, 'passed'])
})

test('a daemon that restarts ends the command, and runs it again', async (t) => {
  const node = await openNode(t, (seq) => seq === 2, MINUTE)
  await node.publish()
  await node.untilRun(2)
  await node.restart()
  t.ok(node.runs[1]?.signal.aborted)
  await node.run(30 * SECOND)
  t.alike([node.runs[2]?.seq, await node.state()], [2, [2, 'measuring']])
  await node.run(MINUTE)
  t.alike(await node.state(), [1, 'verifying'])
})

test('a first install that fails keeps serving, says so, and is tested again', async (t) => {
  let isDown = true
  const node = await openNode(t, () => isDown)
  t.alike(await node.state(), [1, 'regressed'])
  const { state, reason } = await node.report()
  t.alike([state, reason?.text], ['unhealthy', 'verify.run exited with code 22'])
  isDown = false
  await node.run(5 * MINUTE)
  t.is((await node.report()).state, 'running')
})

test('a first install reports its command while it is still on trial', async (t) => {
  const node = await openNode(t, () => true, 20 * SECOND, 0)
  await node.untilRun(1)
  t.is((await node.report()).reason?.code, 'verify')
  await node.run(25 * SECOND)
  t.alike([(await node.status()).state, (await node.report()).state], ['trial', 'unhealthy'])
})

test('a hotfix succeeds only once it has passed', async (t) => {
  const node = await openNode(t, () => false, MINUTE)
  await node.publish(asHotfix(planOf({ plan: 'urgent' })))
  await node.untilRun(2)
  await node.run(50 * SECOND)
  t.is((await node.status()).rollout?.phase, 'filling')
  await node.run(30 * SECOND)
  t.is((await node.status()).rollout?.phase, 'completed')
})

test('a command that this node skips is neither a failure nor a measurement', async (t) => {
  const node = await openNode(t, () => 'skipped')
  t.is((await node.report()).state, 'running')
  await node.publish()
  await node.run(8 * MINUTE)
  t.alike(await node.state(), [2, 'not-measured'])
  t.is(node.runs.length, 2)
})

test('an operator can make the rollback of the analysis final', async (t) => {
  let isDown = false
  const node = await openNode(t, () => isDown)
  isDown = true
  await node.publish()
  await node.run(8 * MINUTE)
  t.alike(await node.state(), [1, 'outage'])
  const { message } = (await node.rollBack()) as { message: string }
  t.ok(/^the node had already gone back to \w{8}, and stays on it/.test(message), message)
  isDown = false
  await node.restart()
  await node.run(40 * MINUTE)
  t.is(node.runs.filter(({ seq }) => seq === 2).length, 1)
  const { state, faults } = await node.report()
  t.alike([state, faults?.regression], ['held', undefined])
  await t.exception(node.rollBack(), /no previous version/)
})
