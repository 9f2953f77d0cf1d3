// A whole node with a simulated clock and scripted measurements, under the default plan.
import test, { type TestContext } from 'brittle'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import { formatStatus } from '../../../../lib/cli/node/views/status.ts'
import { buildFleetReport } from '../../../../lib/daemon/status/publish-status.ts'
import { readLastRegressions } from '../../../../lib/daemon/node/analysis/last-regression.ts'
import type { RouteCounts, TrafficPort } from '../../../../lib/core/records/measurement.ts'
import { addRouteCounts, emptyRoute } from '../../../../lib/core/rollout/analysis/sample.ts'
import { acceptedGuesses } from '../../../../lib/core/records/authority/control.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { route, scale } from '../../../support/core/analysis.ts'
import { NodeHarness } from '../../../support/daemon/node-harness.ts'
import {
  foundNetwork,
  idOfStatement,
  makeControl,
  makeRelease,
  signControl,
  signRelease
} from '../../../support/core/statements.ts'

const network = foundNetwork({ membership: 'open' })
const { policy } = readPolicyFile({}, { nodes: 1 })
const release = (seq: number, fields = {}) =>
  signRelease(network.id, makeRelease(network.id, { seq, policy, ...fields }))
const [first, second] = [release(1), release(2)]
const [oldId, newId] = [first, second].map((statement) => toZ32(idOfStatement(statement)))
const options = { timeout: 120_000 }

/** What a version does each second. */
type App = (
  isNew: boolean,
  ageMs: number,
  running: string
) => { counts: RouteCounts; memoryBytes?: number }

async function upgradeNode(t: TestContext, app: App) {
  let harness: NodeHarness | null = null
  let process = { release: '', startedMs: 0, readMs: 0, totals: emptyRoute }
  const traffic: TrafficPort = {
    split: () => Promise.resolve(false),
    lastOutput: (id) => Promise.resolve(id === process.release ? 'stack trace' : ''),
    read: () => {
      const [running, nowMs] = [harness?.node.runs() ?? null, harness?.clock.wallMs() ?? 0]
      if (running === null) return Promise.resolve({ apps: [], split: null })
      if (running !== process.release) {
        process = { release: running, startedMs: nowMs, readMs: nowMs, totals: emptyRoute }
      }
      const { counts, memoryBytes = 1e8 } = app(
        running === newId,
        nowMs - process.startedMs,
        running
      )
      const served = scale(counts, Math.floor((nowMs - process.readMs) / 1_000))
      process = { ...process, readMs: nowMs, totals: addRouteCounts(process.totals, served) }
      const identity = { slot: 'a', release: running, series: String(process.startedMs) } as const
      const requests = { http: null, unmeasured: null, routes: { 'GET /secret': process.totals } }
      const used = { cpuMs: 0, memoryBytes, metrics: {} }
      const apps = [{ ...identity, isRouted: true, ...requests, ...used }]
      return Promise.resolve({ apps, split: null })
    }
  }
  let current = (harness = await NodeHarness.open(network, { traffic }))
  t.teardown(() => current.close())
  await current.deliver(network.first, first)
  await current.node.attach()
  await current.run(30 * MINUTE)
  await current.deliver(second)
  const status = async () => await current.node.status()
  return {
    status,
    why: async () => await current.node.why(null),
    regression: async () =>
      (await readLastRegressions(current.disk, current.deployer.home.path))[0] ?? null,
    run: async (ms: number) => await current.run(ms),
    deliver: async (statement: typeof first) => await current.deliver(statement),
    publishFix: async () => {
      await current.node.hold()
      await current.deliver(release(3))
    },
    report: async () => {
      const why = await current.node.why(null)
      return buildFleetReport({ status: await status(), why, failures: [], name: 'web' })
    },
    restart: async (isAppAlive = true) => {
      await current.close()
      const startMs = current.clock.wallMs()
      const step = current.deployer.recover(isAppAlive)
      current.deployer.recovered = { ...step, state: { ...step.state, recoveredMs: startMs } }
      harness = null
      harness = current = await NodeHarness.open(network, { before: current, traffic, startMs })
      await current.node.attach()
    }
  }
}

test('a regression after completion and a daemon restart fails the release', options, async (t) => {
  const node = await upgradeNode(t, (isNew, ageMs) => ({
    counts: isNew && ageMs > 20 * MINUTE ? route(0, 0, { refusals: 10 }) : route(10)
  }))
  await node.run(18 * MINUTE)
  const early = await node.status()
  t.alike([early.analysis?.state, early.analysis?.watching], ['passed', true])
  t.is((await node.report()).reason, null)
  await node.restart()
  await node.run(50 * MINUTE)
  const { analysis, running } = await node.status()
  t.alike([analysis?.state, analysis?.attempt, running?.release], ['failed', 2, oldId])
  const { state, reason } = await node.report()
  t.is(state, 'failed')
  t.ok(reason?.text.endsWith('4xx or empty responses (0 → 100 %)'), reason?.text)
  await node.restart()
  const { routes = [], output, release: failed } = (await node.regression()) ?? {}
  t.alike([failed && toZ32(failed), output], [newId, 'stack trace'], 'kept for the signers')
  t.alike(
    routes.map(({ name, old, new: next }) => [name, old.failed, next.failed > 0]),
    [['GET /secret', 0, true]]
  )
})

test('a lone node does not advise installing what it has just rolled back', options, async (t) => {
  const node = await upgradeNode(t, (isNew) => ({
    counts: isNew ? route(0, 0, { refusals: 10 }) : route(10)
  }))
  const isTesting = async () => (await node.why()).sentence.includes('rolled back after')
  for (let i = 0; i < 100 && !(await isTesting()); i++) await node.run(MINUTE / 6)
  t.ok(await isTesting())
  t.is((await node.why()).hint, undefined)
})

test('a reboot of the canary does not delay the check of the old version', options, async (t) => {
  const node = await upgradeNode(t, (isNew) => ({
    counts: isNew ? route(0, 0, { refusals: 10 }) : route(10)
  }))
  const stateOf = async () => (await node.status()).analysis?.state
  for (let i = 0; i < 60 && (await stateOf()) === undefined; i++) await node.run(MINUTE / 2)
  t.is(await stateOf(), 'measuring')
  await node.restart(false)
  await node.run(8 * MINUTE)
  t.is(await stateOf(), 'failed')
})

test(
  'the fleet learns the figure of a hold, and that a node measured nothing',
  options,
  async (t) => {
    let memoryBytes = 4e8
    const node = await upgradeNode(t, (isNew) => ({
      counts: emptyRoute,
      ...(isNew && { memoryBytes })
    }))
    await node.run(10 * MINUTE)
    t.is((await node.report()).reason?.text, 'memory rose from 100.0 MB to 400.0 MB')
    memoryBytes = 1e8
    await node.run(15 * MINUTE)
    t.is((await node.report()).reason?.text, 'not measured: too little traffic')
    const text = formatStatus({ ...(await node.status()), slot: null }, 0).join('\n')
    t.ok(text.includes('1 canary, 0 good, 1 unmeasured'), text)
  }
)

test('a node reports its finding until it has installed the fix', options, async (t) => {
  const node = await upgradeNode(t, (isNew) => ({
    counts: emptyRoute,
    ...(isNew && { memoryBytes: 4e8 })
  }))
  await node.run(10 * MINUTE)
  await node.publishFix()
  await node.run(30 * MINUTE)
  const text = 'memory rose from 100.0 MB to 400.0 MB'
  t.alike((await node.report()).faults?.finding, { state: 'hold', text })
})

test(
  'a partial fix of an unproven release stays, until the signers accept it',
  options,
  async (t) => {
    const fix = release(3, { supersedes: idOfStatement(second) })
    const fixId = toZ32(idOfStatement(fix))
    const failing = { [oldId!]: 0, [newId!]: 4, [fixId]: 2 }
    const node = await upgradeNode(t, (_isNew, _ageMs, running) => ({
      counts: route(10 - failing[running]!, 40, { failures: failing[running]! })
    }))
    for (let i = 0; i < 60 && (await node.status()).analysis === undefined; i++)
      await node.run(MINUTE / 2)
    await node.run(MINUTE)
    await node.deliver(fix)
    await node.run(20 * MINUTE)
    await node.restart()
    await node.run(40 * MINUTE)
    const { analysis, running, faults, rollout } = await node.status()
    t.alike([running?.release, analysis?.decidedBy], [fixId, 'old-version-no-better'])
    t.is(analysis?.old.errorRate, 0, 'it is compared with the first release')
    t.is(faults?.finding?.state, 'question')
    t.ok(faults?.finding?.text.endsWith('but the previous version failed more requests'))
    t.not(rollout?.phase, 'completed')
    const widen = { action: 'widen', stage: 1, ext: [acceptedGuesses] } as const
    await node.deliver(signControl(network.id, makeControl(network.id, idOfStatement(fix), widen)))
    await node.run(5 * MINUTE)
    const after = await node.status()
    t.alike(
      [after.running?.release, after.analysis?.state, after.faults?.finding],
      [fixId, 'passed', undefined]
    )
  }
)
