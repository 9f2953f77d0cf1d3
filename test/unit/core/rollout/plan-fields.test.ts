// Every accepted plan field takes effect on nodes. Unsupported fields are rejected with a hint.
import test from 'brittle'
import { equal, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { DAY, HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { wireVersions } from '../../../../lib/core/records/frames/connection.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { checkPolicy } from '../../../../lib/core/rollout/plan/validate-policy.ts'
import { parseSelector } from '../../../../lib/core/rollout/plan/selector.ts'
import { testNowMs } from '../../../support/core/statements.ts'
import {
  SimulatedFleet,
  type SimulatedNode
} from '../../../support/core/rollout/simulated-fleet.ts'

const fastPlan = {
  plan: 'custom',
  prefetch: '1m',
  fillWithin: '30m',
  shadow: { policy: 'off' },
  gate: { settle: '5s', checkpoints: ['1m', '3m', '10m', '30m', '60m'] },
  deadlines: { migrate: '10s', start: '10s', shadow: '10s' }
}
const stages = [25, 50, 100].map((share) => ({ share, bake: '8m' }))

/** A fleet on its first release, with the second one signed under this plan. */
function createFleet(
  nodes: number,
  overrides: object,
  prepare: (fleet: SimulatedFleet) => void = () => undefined
) {
  const fleet = new SimulatedFleet({ nodes, latencyMs: 10_000 })
  const first = fleet.release(1, readPolicyFile({ ...fastPlan, stages }, { nodes }).policy)
  fleet.installed(first)
  prepare(fleet)
  fleet.run(MINUTE)
  const file = { ...fastPlan, stages, ...overrides }
  return { testFleet: fleet, release: fleet.release(2, readPolicyFile(file, { nodes }).policy) }
}

const runs = ({ running }: SimulatedNode, release: Bytes) =>
  running !== null && equal(running, release)
const conditionText = (node: SimulatedNode | undefined, id: string) =>
  node?.decision?.conditions.find((condition) => condition.id === id)?.text

const isChosen = ({ index }: SimulatedNode) => index % 2 === 0

test('selectors evaluate label expressions and reject bad syntax', (t) => {
  const node = { site: 'a', rack: '2', platform: 'linux-x64' }
  const cases: readonly (readonly [string, boolean])[] = [
    ['site = a', true],
    ['site=b', false],
    ['site != b', true],
    ['rack in (1, 2)', true],
    ['rack notin (1,2)', false],
    ['gone = x', false],
    ['gone != x', true],
    ['gone notin (x)', true],
    ['site = b or rack = 2 and platform = linux-x64', true],
    ['(site = b or rack = 2) and platform = darwin-arm64', false],
    ['not site = b and not (rack = 1)', true],
    ['toString = x or constructor = y', false]
  ]
  for (const [text, expected] of cases) t.is(parseSelector(text)?.(node), expected, text)
  const invalid = [
    '',
    'site',
    'site =',
    '= a',
    'site == a',
    'site = a b = c',
    '(site = a',
    'and = a'
  ]
  for (const text of [...invalid, 'site in ()', 'site in (a', 'site = "a"', 'not', 'a = b;']) {
    t.is(parseSelector(text), null, text)
  }
  t.ok(parseSelector(`${'('.repeat(250)}a=b${')'.repeat(250)}`)?.({ a: 'b' }), 'deep nesting')
})

test('nodes outside the selector neither upgrade nor act as controls', (t) => {
  const { testFleet, release } = createFleet(
    30,
    { selector: 'site = a', nodes: 15 },
    ({ nodes }) => {
      for (const node of nodes) node.self = { labels: { site: isChosen(node) ? 'a' : 'b' } }
    }
  )
  testFleet.run(DAY, () => testFleet.running(release) === 15)
  t.alike(
    testFleet.nodes.filter((node) => runs(node, release)),
    testFleet.nodes.filter(isChosen)
  )
  const others = testFleet.nodes.filter((node) => !isChosen(node))
  t.ok(others.every(({ memory }) => (memory.runs[toHex(release)]?.enrolments ?? []).length === 0))
  t.is(conditionText(others[0], 'selector'), 'for site = a')
})

test('a release waits until the daemon supports the required protocol', (t) => {
  const { high } = wireVersions
  const { testFleet, release } = createFleet(20, { requires: { protocol: [high, 255] } })
  testFleet.run(DAY, () => testFleet.running(release) > 0)
  t.ok(testFleet.running(release) > 0, 'the current protocol is supported')
  const later = createFleet(20, { requires: { protocol: [high + 1, 255] } })
  later.testFleet.run(DAY)
  t.is(later.testFleet.running(later.release), 0)
  t.is(
    conditionText(later.testFleet.nodes[0], 'requirements'),
    `requires gossip protocol ${high + 1} to 255`
  )
  const { protocols } = testFleet.pool.fleet(testFleet.nowMs)
  t.alike(
    protocols.map(({ name, byCount }) => [name, byCount.ppm]),
    [[`${high}`, 1_000_000]],
    'the census reports the protocol'
  )
})

test('no node upgrades or enrols outside the release window', (t) => {
  // The simulated time is 09:30 UTC.
  const windows = [{ start: '20:00', length: '4h' }]
  const { testFleet, release } = createFleet(60, { windows, fillWithin: '1d' })
  testFleet.run(10 * HOUR)
  t.is(testFleet.running(release), 0)
  t.ok(
    testFleet.nodes.every(
      ({ memory }) => (memory.runs[toHex(release)]?.enrolments ?? []).length === 0
    )
  )
  testFleet.run(3 * HOUR, () => testFleet.running(release) > 0)
  t.ok(testFleet.running(release) > 0, 'nodes upgrade inside the window')
})

test('canaries ignore the release window', (t) => {
  const windows = [{ start: '20:00', length: '4h' }]
  const { testFleet, release } = createFleet(20, { windows, fillWithin: '1d' }, ({ nodes }) => {
    for (const node of nodes) node.self = { labels: { canary: isChosen(node) ? 'yes' : 'no' } }
  })
  testFleet.run(9 * HOUR, () => testFleet.running(release) > 1)
  const early = testFleet.nodes.filter((node) => runs(node, release))
  t.ok(early.length > 0 && early.every(isChosen), `${early.length} of 10 canaries`)
})

test('a release waits for its start time and stops blocking the queue at its end time', (t) => {
  const [startMs, endMs] = [testNowMs + 2 * HOUR, testNowMs + 2 * HOUR + 20 * MINUTE]
  const times: Readonly<Record<string, number>> = { noon: startMs, later: endMs }
  const fleet = new SimulatedFleet({ nodes: 16, latencyMs: 10_000 })
  const planned = (overrides: object) =>
    readPolicyFile({ ...fastPlan, stages, ...overrides }, { nodes: 16 }, undefined, (text) => {
      return times[text] ?? null
    }).policy
  fleet.installed(fleet.release(1, planned({})))
  const second = fleet.release(2, planned({ start: 'noon', end: 'later' }))
  fleet.run(50 * MINUTE)
  t.is(fleet.running(second), 0)
  t.ok(conditionText(fleet.nodes[0], 'gate')?.startsWith('waiting: it starts in '))
  const third = fleet.release(3, planned({}))
  fleet.run(endMs - fleet.nowMs)
  const had = fleet.running(second)
  t.ok(had > 0 && had < 16 && fleet.running(third) === 0, `${had} had started it`)
  fleet.run(DAY, () => fleet.running(third) === 16)
  t.is(fleet.running(third), 16)
})

test('a notify-only release does not block later ones', (t) => {
  const fleet = new SimulatedFleet({ nodes: 5, latencyMs: 10_000 })
  const planned = readPolicyFile({ ...fastPlan, plan: 'small' }, { nodes: 5 }).policy
  fleet.installed(fleet.release(1, planned))
  const notifyOnly = fleet.release(2, { ...planned, mode: { ...planned.mode, level: 'notify' } })
  fleet.run(HOUR)
  const next = fleet.release(3, planned)
  fleet.run(DAY, () => fleet.running(next) === 5)
  t.alike([fleet.running(notifyOnly), fleet.running(next)], [0, 5])
})

test('a manual stage waits for each operator to approve', (t) => {
  const manual = stages.map((stage) => ({ ...stage, approve: 'manual' }))
  const { testFleet, release } = createFleet(60, { stages: manual })
  testFleet.run(20 * MINUTE)
  t.is(testFleet.running(release), 0)
  t.is(
    conditionText(testFleet.nodes[0], 'consent'),
    'consent required: waiting for `ota-node apply`'
  )
  for (const node of testFleet.nodes) node.self = { applied: [release] }
  testFleet.wake()
  testFleet.run(DAY, () => testFleet.running(release) === 60)
  t.is(testFleet.running(release), 60)
})

test('a rate limit lengthens stages as needed', (t) => {
  const { plan } = readPolicyFile(
    { plan: 'standard', rate: { perMinute: 2 } },
    { nodes: 10_000 }
  ).policy
  t.is(plan.jitter, 1_000)
  t.is(plan.stages[0]?.bakeMs, 6 * HOUR, '500 nodes have time enough')
  t.is(plan.stages[1]?.bakeMs, 250 * MINUTE)
  t.is(plan.stages[10]?.bakeMs, 750 * MINUTE, '15 % of the fleet')
})

test('unsupported fields are rejected with a hint', (t) => {
  const invalid: readonly (readonly [object, string, RegExp])[] = [
    [{ health: { badFor: '20s' } }, 'health.badFor', /`health.badFor` in ota.json/],
    [{ health: { crashLoop: { max: 5 } } }, 'health.crashLoop.max', /within a minute/],
    [{ health: { boots: 5 } }, 'health.boots', /within a minute/],
    [{ health: { checks: [{}] } }, 'health.checks', /`health.probe` in ota.json/],
    [{ retry: { timedOut: 0 } }, 'retry.timedOut', /counts as a failure/],
    [{ retry: { host: 4 } }, 'retry.host', /at most 3/],
    [{ deadlines: { trial: '1h' } }, 'deadlines.trial', /`handover.observe` in ota.json/],
    [{ endBehavior: 'force' }, 'endBehavior', /ota-publish abort/],
    [{ endOfLife: 2e12 }, 'endOfLife', /leave it out/],
    [{ end: 'soon' }, 'end', /2026-11-21T18:00:00Z/],
    [{ start: 2e12, end: 2e12 }, 'end', /after `start`/],
    [{ requires: { schema: 2 } }, 'requires.schema', /`state.from` in ota.json/],
    [{ extraStop: [{ types: ['failed'] }] }, 'extraStop[0].types', /`what`/],
    [{ windows: [{ cron: '0 2 * * *' }] }, 'windows[0].cron', /`days`/],
    [{ stages: [{ share: 100, approve: 'quorum' }] }, 'stages[0].approve', /`start`/],
    [{ stages: [{ labels: 'a = b' }] }, 'stages[0].labels', /`selector`/],
    [{ maxParallel: 3 }, 'maxParallel', /rate.perMinute/],
    [{ rate: { base: 50 } }, 'rate.base', /perMinute/],
    [{ plan: 'small', rate: { perMinute: 5 } }, 'rate.perMinute', /nodes in turn/],
    [{ plan: 'small', bake: ['1h'] }, 'bake', /`gate.checkpoints`/],
    [{ plan: 'small', extraStop: [{ count: 1 }] }, 'extraStop', /second failure/],
    [{ era: { threshold: 95 } }, 'era', /published separately/],
    [{ barriers: [{ release: '1.0.0' }] }, '', /without a network/],
    [{ windows: [{ start: '25:00', length: '1h' }] }, 'windows[0].start', /time of day/],
    [{ windows: [{ start: '02:00', length: '1m' }] }, 'windows[0].length', /10m and 7d/]
  ]
  for (const [file, path, hint] of invalid) {
    try {
      checkPolicy(readPolicyFile({ plan: 'standard', ...file }, { nodes: 5_000 }).policy)
      t.fail(`${path} was accepted`)
    } catch (error) {
      t.ok(isOtaError(error, 'POLICY_INVALID') && hint.test(error.message), String(error))
      t.is(isOtaError(error) ? error.facts['path'] : null, path)
    }
  }
})

test('release names in a plan file are resolved', (t) => {
  const id = new Uint8Array(32).fill(4)
  const find = (name: string) => ({ id, order: { epoch: 1, seq: name.length } })
  const file = {
    barriers: [{ release: '1.0.0', reason: 'new state' }],
    deadends: [{ release: '0.9.0' }],
    from: { min: '1.0' }
  }
  const { policy } = readPolicyFile({ plan: 'standard', ...file }, { nodes: 5_000 }, find)
  checkPolicy(policy)
  t.alike(policy.targeting.barriers, [{ release: id, reason: 'new state' }])
  t.alike(policy.targeting.deadends, [{ release: id, reason: '' }])
  t.alike(policy.targeting.from?.min, { epoch: 1, seq: 3 })
})
