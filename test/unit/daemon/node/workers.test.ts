// Releases, hotfixes and variables of an app with a queue worker, on a simulated clock.
import test, { type TestContext } from 'brittle'
import { noop } from '../../../../lib/core/base/noop.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { withAcceptedFindings } from '../../../../lib/core/records/authority/policy-extensions.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import type { TrafficPort } from '../../../../lib/core/records/measurement.ts'
import {
  addActivity,
  noActivity
} from '../../../../lib/core/rollout/analysis/checks/processes/idle-workers.ts'
import { emptyCanary } from '../../../../lib/core/rollout/analysis/driver.ts'
import { analysisSettings } from '../../../../lib/core/rollout/plan/analysis-settings.ts'
import { asHotfix, withoutStages } from '../../../../lib/core/rollout/plan/immediate-plan.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { decideVariables } from '../../../../lib/core/variables/decide.ts'
import {
  emptyVariablesState,
  type ChangeFacts,
  type VariablesState
} from '../../../../lib/core/variables/state.ts'
import { TrafficSampler } from '../../../../lib/daemon/node/analysis/traffic-sampler.ts'
import { TrialAnalyser } from '../../../../lib/daemon/node/analysis/trial-analyser.ts'
import { VerifyRunner } from '../../../../lib/daemon/node/analysis/verify-runner.ts'
import type { NodePorts } from '../../../../lib/daemon/node/dependencies.ts'
import { activityAt, queues } from '../../../support/core/queues.ts'
import type { NodeHarness } from '../../../support/daemon/node-harness.ts'
import { advance, release, runningNode } from '../../../support/daemon/upgraded-node.ts'

type Work = 'busy' | 'idle' | 'failing'
const question = 'process mailer fell idle, from 240 to 0 lines a minute'
const plan = compilePlan('auto', { nodes: 1 })

/** The worker restarts whenever `series` changes. */
function workerTraffic(
  look: () => { running: string | null; series: string; nowMs: number; work: Work }
): TrafficPort {
  let process = { series: '', startedMs: 0, readMs: 0, totals: noActivity }
  return {
    split: async () => false,
    async read() {
      const { running, series, nowMs, work } = look()
      if (running === null) return { apps: [], split: null }
      if (series !== process.series)
        process = { series, startedMs: nowMs, readMs: nowMs, totals: noActivity }
      const done = activityAt(queues.sidekiq, work === 'idle' ? 0 : 2, nowMs - process.readMs)
      const errors = work === 'failing' ? Math.round(done.lines / 2) : 0
      const totals = addActivity(process.totals, { ...done, errors })
      process = { ...process, readMs: nowMs, totals }
      const mailer = {
        ...totals,
        instances: 1,
        series: nowMs < process.startedMs + 8 * SECOND ? null : series
      }
      const web = {
        http: null,
        unmeasured: null,
        cpuMs: 0,
        memoryBytes: 1e8,
        metrics: {},
        output: noActivity
      }
      const identity = { slot: 'a', release: running, series, isRouted: true } as const
      return {
        apps: [{ ...identity, ...web, processOutput: totals, workers: { mailer } }],
        split: null
      }
    }
  }
}

/** Follows a release until it has completed or failed. */
async function ship(t: TestContext, policy: Policy, work: Work) {
  let harness: NodeHarness | null = null
  let old: string | null = null
  const traffic = workerTraffic(() => {
    const [running, nowMs] = [harness?.node.runs() ?? null, harness?.clock.wallMs() ?? 0]
    return { running, series: running ?? '', nowMs, work: running === old ? 'busy' : work }
  })
  harness = await runningNode(t, { traffic })
  old = harness.node.runs()
  await advance(harness, 3 * MINUTE)
  await harness.deliver(release(2, { policy }))
  for (let seconds = 5; seconds < 1_800; seconds += 5) {
    await advance(harness, 5 * SECOND)
    const { rollout, analysis } = await harness.node.status()
    if (analysis?.state === 'failed') return { result: analysis.signal, seconds, harness }
    if (rollout?.phase === 'completed' && rollout.release !== old)
      return { result: 'completed', seconds, harness }
  }
  return { result: 'pending', seconds: Infinity, harness }
}

test('a hotfix whose worker is idle or fails its jobs never completes', async (t) => {
  const idle = await ship(t, asHotfix(plan), 'idle')
  const { analysis, faults } = await idle.harness.node.status()
  t.alike(faults?.finding, { state: 'question', text: question })
  t.alike([idle.result, analysis?.hold, analysis?.attempt], ['pending', question, 1], 'it is kept')
  t.is((await ship(t, asHotfix(plan), 'failing')).result, 'error output')
  const { result, seconds } = await ship(t, asHotfix(plan), 'busy')
  t.ok(result === 'completed' && seconds <= 60, `a good one: ${result} after ${seconds} s`)
})

test('an idle worker fails a release, but does not undo a rollback', async (t) => {
  t.is((await ship(t, plan, 'idle')).result, 'worker activity')
  const { result, harness } = await ship(t, withoutStages(plan), 'idle')
  await advance(harness, 10 * MINUTE)
  t.alike([result, (await harness.node.status()).analysis?.signal], ['completed', null])
})

test('an author can accept an idle worker, which does not accept failed jobs', async (t) => {
  const hotfix = asHotfix(plan)
  const accepting = { ...hotfix, ext: withAcceptedFindings(hotfix.ext, ['idle-worker']) }
  t.is((await ship(t, accepting, 'idle')).result, 'completed')
  t.is((await ship(t, accepting, 'failing')).result, 'error output')
})

const change = {
  ref: 'change',
  edits: [{ name: 'QUEUE_URL', action: 'set' }],
  values: ['new'],
  stated: null,
  reports: [],
  ownReport: null,
  isFresh: true,
  position: 0
} as unknown as ChangeFacts
const app = {
  release: 'release',
  failedInstalls: 0,
  handover: 'done',
  hasStandby: false,
  isIdle: true,
  isInRollout: false,
  blocksGroup: false,
  health: 'healthy',
  exitMs: 0
} as const

/** The values that the app gets in turn, and then the node's vote. */
async function tryValues(
  works: Readonly<Record<string, Work>>,
  forcedValue?: string
): Promise<readonly string[]> {
  const steps: string[] = []
  const changes = [change]
  let nowMs = 0
  const ports = {
    clock: { steadyMs: () => nowMs, wallMs: () => nowMs },
    log: noop
  } as unknown as NodePorts
  const traffic = workerTraffic(() => ({
    running: app.release,
    series: String(steps.length),
    nowMs,
    work: works[steps.at(-1) ?? ''] ?? 'busy'
  }))
  const store = { canary: emptyCanary }
  const sampler = new TrafficSampler(ports.clock, traffic, store, () => app.release)
  for (; nowMs < 3 * MINUTE; nowMs += 10 * SECOND) await sampler.read()
  const analyser = new TrialAnalyser(ports, traffic, new VerifyRunner(undefined, noop))
  const subject = {
    release: app.release,
    previous: undefined,
    settings: analysisSettings(plan),
    verifies: false
  }
  for (
    let state: VariablesState = { ...emptyVariablesState, workingRelease: app.release };
    nowMs < 20 * MINUTE;
    nowMs += SECOND
  ) {
    const { trial } = state
    const analysis = await (trial?.test
      ? analyser.followPrevious(trial.release, true)
      : analyser.follow(
          trial && { ...subject, id: trial.sinceMs, wasIdle: trial.wasIdle },
          store.canary
        ))
    if (analyser.question !== null && forcedValue !== undefined)
      changes[1] = { ...change, ref: 'forced', values: [forcedValue], stated: 'passed' }
    const facts = { nowMs, changes, isComplete: true, own: {}, isServedElsewhere: true }
    const decision = decideVariables({ ...facts, app: { ...app, analysis } }, state)
    state = decision.state
    const value = decision.running.variables[0]?.value ?? 'old'
    if (value !== (steps.at(-1) ?? 'old')) steps.push(value)
    const vote = decision.votes.find(({ result }) => result !== 'trying')
    if (vote !== undefined) return [...steps, vote.result]
  }
  return steps
}

test('values are refused for an idle worker only if it has jobs with the previous values', async (t) => {
  t.alike(await tryValues({ new: 'busy' }), ['new', 'passed'])
  t.alike(await tryValues({ new: 'failing' }), ['new', 'old', 'failed'])
  t.alike(await tryValues({ new: 'idle' }), ['new', 'old', 'failed'])
  t.alike(await tryValues({ new: 'idle', old: 'idle' }), ['new', 'old', 'new', 'passed'])
})

test('a forced change answers the question about a variable', async (t) => {
  for (const value of ['new', 'other']) {
    const steps = await tryValues({ new: 'idle' }, value)
    t.alike(
      steps.filter((step) => !['passed', 'skipped'].includes(step)),
      [...new Set(['new', value])]
    )
  }
})
