import test from 'brittle'
import { alloc, toHex } from '../../../../lib/core/base/bytes.ts'
import { countLine, nodeTable } from '../../../../lib/cli/publish/output/nodes.ts'
import { statusLines } from '../../../../lib/cli/publish/commands/status.ts'
import { planSentence, timeLeftText } from '../../../../lib/cli/publish/output/plan.ts'
import { openMember } from '../../../../lib/core/evidence/membership/pool-member.ts'
import {
  buildNodeRows,
  combineRates,
  isServing
} from '../../../../lib/publisher/fleet/node-rows.ts'
import {
  countedNodes,
  rolloutState,
  type ObservedRollout
} from '../../../../lib/publisher/fleet/rollout-state.ts'
import { planStages } from '../../../../lib/core/evidence/stage-plan.ts'
import { stageProgress } from '../../../../lib/publisher/fleet/stage-progress.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { emptyView } from '../../../../lib/core/rollout/decide/rollout-view.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { InProcessSigners, useFastKeyDerivation } from '../../../support/cli/in-process-cli.ts'
import { makeFleet, makeReport, makeRow } from '../../../support/publisher/dashboard/samples.ts'
import { statusReason } from '../../../../lib/core/records/status-reason.ts'
import {
  observedOutlook,
  summarizeRollout
} from '../../../../lib/publisher/fleet/rollout-summary.ts'

useFastKeyDerivation()

const id = (byte: number) => alloc(32).fill(byte)

function observe(fields: Partial<ObservedRollout>) {
  const rollout: ObservedRollout = {
    release: 'two',
    label: 'v2',
    isFirst: false,
    peers: 1,
    outcome: null,
    shadows: null,
    scale: 1,
    view: { ...emptyView, phase: 'filling', small: true },
    nodes: [makeRow('a')],
    ...fields
  }
  const state = rolloutState(rollout)
  const channel = { channel: 'stable', releases: [], rollout: null, inService: null, nodes: [] }
  const outlook = observedOutlook(rollout, state, channel)
  const { clauses } = summarizeRollout(rollout, state, outlook)
  const stated = clauses.filter(({ kind }) => kind === 'verdict' || kind === 'note')
  return { state, outlook, clauses, sentence: `${stated.map(({ text }) => text).join('; ')}.` }
}

const stateOf = (fields: Partial<ObservedRollout>) => observe(fields).state
const describe = (fields: Partial<ObservedRollout>) => observe(fields).sentence

const first = (...nodes: ObservedRollout['nodes']) =>
  stateOf({ isFirst: true, outcome: 'completed', nodes: countedNodes(nodes) })

test('a first release is complete only when nodes run it', (t) => {
  const done = makeRow('a', { release: 'two', state: 'running' })
  t.is(first(), 'waiting')
  t.is(first(makeRow('a', { state: 'failed' })), 'failed')
  t.is(first(done, makeRow('b')), 'installing')
  t.is(first({ ...done, state: 'offline' }), 'unknown')
  t.is(first(done, makeRow('b', { member: false })), 'completed')
})

test('the result says if no peer has tested the release', (t) => {
  const upgraded = { release: 'two', state: 'running' } as const
  const hidden = makeRow('a', { ...upgraded, faults: { peerTest: { state: 'unreachable' } } })
  const tested = makeRow('b', { ...upgraded, checks: [{ name: 'web', checks: ['peers'] }] })
  const isSaid = [[hidden], [hidden, tested], [makeRow('c', upgraded)]].map((nodes) =>
    describe({ outcome: 'completed', nodes }).includes('no peer has tested it')
  )
  t.alike(isSaid, [true, false, false])
})

test('a first install that fails its trial on every node has failed', (t) => {
  const reason = statusReason('TAKE_BACK_FAILED', 'no probe')
  const stuck = makeRow('a', { release: 'two', state: 'failed', reason })
  t.is(first(stuck), 'failed')
  t.is(first(stuck, makeRow('b', { release: 'two', state: 'running' })), 'completed')
  const withCanaries = (count: number) =>
    stateOf({ nodes: [stuck], canaries: { count, withdrawn: new Set() } })
  t.is(withCanaries(0), 'failed', 'also if it is not the first release')
  t.not(withCanaries(1), withCanaries(0), 'a canary halts its rollout instead')
})

test('a member that has withdrawn and then runs the release has not completed it', (t) => {
  const node = makeRow('a', { release: 'two', state: 'running' })
  const isComplete = (...keys: string[]) =>
    stateOf({ nodes: [node], canaries: { count: 0, withdrawn: new Set(keys) } }) === 'completed'
  t.ok(isComplete(), 'as after apply --now')
  t.absent(isComplete(node.key))
})

test('a completed rollout names the members that have yet to decide', (t) => {
  const suspects = makeRow('b', { faults: { unexplained: { release: 'two' } } })
  t.is(
    describe({ outcome: 'completed', nodes: [makeRow('a', { release: 'two' }), suspects] }),
    'v2 is complete and runs on 1 of 2 nodes; whether it has failed on b is not decided yet.'
  )
})

test('in an outage after a completion, the nodes are said to try the release again', (t) => {
  const outage = { kind: 'outage', severity: 'critical', release: 'two', node: null, remedies: [] }
  const left = makeRow('b', { faults: { unexplained: { release: 'two' } } })
  const fields = { outcome: 'completed', nodes: [left], problems: [outage as never] } as const
  t.ok(describe(fields).endsWith('; b will try it again once the app works.'))
  t.ok(describe({ ...fields, isSuspended: true }).endsWith('again once its rollout goes on.'))
})

test('a release that no node serves is not said to run on any', (t) => {
  const offline = makeRow('a', { release: 'two', state: 'offline' })
  const nodes = [offline, makeRow('b', { release: 'two', state: 'down' }), makeRow('c')]
  for (const outcome of ['halted', 'aborted', 'completed', null] as const) {
    const text = describe({ outcome, nodes })
    t.ok(text.includes('no node serves it now (installed on 1 offline and 1 without a'), text)
  }
})

test('a node that keeps a release despite a finding serves, unless its app is down', (t) => {
  const reason = statusReason('HEALTH_FAILED', 'errors', { findingKind: 'measurement' })
  const kept = makeRow('a', { release: 'two', state: 'unhealthy', reason })
  const down = { ...kept, faults: { app: { health: 'unwell', forMs: 0 } } }
  const probed = { ...kept, reason: statusReason('HEALTH_FAILED', 'its probes are failing') }
  t.alike([kept, down, probed].map(isServing), [true, false, false])
})

test('a release has failed if it runs nowhere after a failed install, or has cost the quorum', (t) => {
  const failed = makeRow('b', { release: null, target: 'two', state: 'failed' })
  t.is(
    first(makeRow('a', { release: 'two', state: 'running' }), failed),
    'installing',
    'one new server fails no release'
  )
  t.is(stateOf({ nodes: [failed] }), 'failed', 'no node has an app to roll it out on')
  t.not(stateOf({ nodes: [failed, makeRow('a')] }), 'failed')
  const afterCrashes = (release: string, member: boolean) => {
    const faults = { lostQuorum: { release, members: 3 } }
    return stateOf({
      outcome: 'completed',
      nodes: [makeRow('a', { release: 'two', member, faults })]
    })
  }
  t.is(afterCrashes('two', true), 'failed')
  t.alike([afterCrashes('one', true), afterCrashes('two', false)], ['completed', 'completed'])
})

test('the outlook gives the cause of a halt or a stall, and the summary repeats it', (t) => {
  const halted = observe({ outcome: 'halted', shadows: { ok: 0, failed: 2, unable: 0 } })
  t.ok(halted.outlook?.text.endsWith('(2 failed tests without traffic)'))
  t.alike(
    halted.clauses.map(({ kind }) => kind),
    ['verdict', 'advice']
  )
  t.ok(halted.clauses[1]?.text.startsWith(halted.outlook!.text))
  t.is(halted.sentence, 'v2 was halted.')
  t.is(
    stateOf({ nodes: [makeRow('a', { rollout: { release: 'two', phase: 'stalled' } })] }),
    'stalled'
  )
  t.ok(
    observe({ nodes: [makeRow('a', { member: false })] }).outlook?.text.endsWith(
      'no node has an invite'
    )
  )
  t.is(describe({ outcome: 'aborted', peers: 0 }), 'v2 was aborted by its signers.')
})

const isStalled = (fields: Partial<ObservedRollout>) => stateOf(fields) === 'stalled'

test('a rollout has stalled if the nodes that it needs cannot run the release', (t) => {
  const faulty = makeRow('a', {
    state: 'failed',
    reason: statusReason('QUARANTINED', 'host fault: x', { kind: 'host-fault' })
  })
  const old = makeRow('b', { state: 'waiting', reason: statusReason('requirements', 'too old') })
  const done = makeRow('c', { release: 'two', state: 'running' })
  const staged = { ...emptyView, phase: 'shadow' } as const
  t.ok(isStalled({ nodes: [faulty, old], view: staged }))
  t.is(first(old), 'stalled')
  t.is(observe({ nodes: [old] }).outlook?.text, 'v2 needs a person: it cannot run on b: too old')
  t.ok(isStalled({ nodes: [old, done] }), 'a small plan needs every node')
  const canaries = { count: 1, withdrawn: new Set([old.key]) }
  t.absent(isStalled({ nodes: [old, done], canaries }), 'except those that withdrew')
  t.absent(isStalled({ nodes: [old, done], view: staged }))
  t.absent(isStalled({ nodes: [faulty, makeRow('d', { state: 'downloading' })] }))
  t.absent(
    isStalled({ nodes: [{ ...faulty, reason: statusReason('CRASH_LOOP', 'x') }] }),
    'it retries'
  )
  const repaired = makeRow('d', { state: 'trial', rollout: { release: 'two', phase: 'filling' } })
  t.absent(isStalled({ nodes: [faulty, repaired], view: { ...emptyView, phase: 'stalled' } }))
})

test('a rollout that is failing or blocked is not said to be rolling out', (t) => {
  const crashed = makeRow('a', { state: 'failed', reason: statusReason('CRASH_LOOP', 'it exited') })
  const held = makeRow('b', { state: 'held', reason: statusReason('hold', 'held by its operator') })
  const done = makeRow('c', { release: 'two', state: 'running' })
  const view = { ...emptyView, phase: 'filling', small: true } as const
  t.is(stateOf({ nodes: [crashed, makeRow('d')] }), 'failing')
  t.is(stateOf({ nodes: [crashed, done], view: { ...view, good: 1 } }), 'filling')
  t.is(stateOf({ isSuspended: true }), 'hold')
  t.alike(
    [stateOf({ nodes: [held] }), observe({ nodes: [held] }).outlook?.cause],
    ['hold', 'operator']
  )
  t.is(stateOf({ nodes: [held, done], view: { ...view, canaries: 1 } }), 'filling')
})

test('before any node has measured traffic, the time left is what the review said', (t) => {
  for (const nodes of [1, 3, 10, 200]) {
    const { policy } = readPolicyFile({ plan: 'auto' }, { nodes })
    const rollout = { policy, stagePlan: planStages(policy) }
    const view = { stage: 1, good: 0 }
    const input = {
      rollout,
      nodes,
      view,
      state: 'filling',
      elapsedMs: 0,
      traffic: null
    } as const
    const left = timeLeftText({ ...makeFleet('filling').rollouts[0]!, ...stageProgress(input) })
    t.ok(planSentence(policy).endsWith(left!.replace(' left', '')), left!)
    t.is(stageProgress({ ...input, elapsedMs: 86_400_000 }).leftMs, null, 'unless it is overdue')
  }
})

test('status says what is in service, what is rolling out and what is queued', (t) => {
  const fleet = makeFleet('baking')
  const inService = { release: 'one', label: '1.0.0', running: 1 }
  const clauses = [
    { kind: 'verdict', text: 'It runs' },
    { kind: 'note', text: 'no peer has tested it' },
    { kind: 'awaited', text: 'its outlook' }
  ] as const
  const rollouts = [{ ...fleet.rollouts[0]!, inService, clauses }]
  const releases = [{ ...fleet.releases[0]!, release: 'three', label: '3.0.0', state: 'queued' }]
  t.alike(statusLines({ ...fleet, rollouts, releases }), [
    'nodes       1 of 1 serving: 1 running',
    'rollout     2.0.0 is under observation',
    '            stage 1 of 2, about 15 min left',
    '            no peer has tested it',
    'in service  1.0.0  one  on 1 of 1 node',
    'queued      3.0.0  three',
    '',
    'NODE  VERSION  STATE',
    'web   1.0.0    running'
  ])
})

test('a release that every node installed out of turn is complete', (t) => {
  const nodes = [makeRow('a', { release: 'two', state: 'running' })]
  const canaries = { count: 0, withdrawn: new Set<string>() }
  t.is(describe({ nodes, canaries }), 'v2 is complete and runs on 1 of 1 node.')
  t.is(stateOf({ nodes }), 'filling', 'its reports may be on their way')
})

test('time left counts down through the stages, and is absent during a hold', (t) => {
  for (const [plan, nodes] of [
    ['small', 12],
    ['standard', 5_000]
  ] as const) {
    const { policy } = readPolicyFile({ plan }, { nodes })
    const rollout = { policy, stagePlan: planStages(policy) }
    const input = {
      rollout,
      nodes,
      state: 'baking',
      elapsedMs: 0,
      traffic: [0],
      view: { stage: 1, good: 0 }
    } as const
    const start = stageProgress(input)
    const later = stageProgress({ ...input, elapsedMs: 1_000, view: { stage: 2, good: 1 } })
    t.alike(
      later.stages.slice(0, 3).map(({ state }) => state),
      ['done', 'current', 'pending']
    )
    t.is(later.leftMs, start.leftMs! - start.stages[0]!.durationMs - 1_000)
    t.is(start.stages.at(-1)?.reach, plan === 'small' ? '12 nodes' : '97.0 %')
    t.is(stageProgress({ ...input, state: 'hold' }).leftMs, null)
  }
})

test('rows show reasons, rates, silent nodes and nodes without status', (t) => {
  const old = { requests: 100, errors: 0, p50Us: 1_000, p95Us: 4_000 }
  const failed = makeReport({
    name: 'a\u202e',
    state: 'failed',
    labels: [{ name: 'tier', value: 'leaf' }],
    reason: statusReason('CRASH_LOOP', 'it exited', { exitCode: 3 }),
    rates: { release: id(9), old, new: { ...old, errors: 25 } }
  })
  const census = { running: '', about: '', heldBack: false, eraBits: 0, signedMs: 0 }
  const rows = buildNodeRows({
    statuses: [
      { key: id(1), ageMs: 2_000, report: failed },
      { key: id(2), ageMs: 120_000, report: makeReport({ name: 'b' }) }
    ],
    census: [id(1), id(3)].map((key) => ({ ...census, key, hex: toHex(key) })),
    releases: [],
    pool: { isOpen: false, memberOf: () => ({ ...openMember, labels: { tier: 'critical' } }) },
    nowMs: 600_000,
    ageMaxMs: 30_000
  })
  const [, a = '', b = '', c = ''] = nodeTable(rows, false)
  t.ok(a.startsWith('a\\u{202e}') && a.includes('tier=critical'), a)
  t.ok(a.includes('it exited (CRASH_LOOP, exit status 3); errors 0.0 % → 25.0 %'))
  t.ok(/offline +2 min ago +last reported: running/.test(b), b)
  t.ok(/unknown +10 min ago +no status received/.test(c), c)
  t.is(combineRates([...rows, ...rows], toZ32(id(9)))?.new.errors, 50)
  t.is(
    countLine({ ...makeFleet('baking', rows), sample: true, total: 5_000 }, rows),
    'a random sample of 3 of about 5000 nodes: 1 failed, 1 offline, 1 unknown'
  )
})

test('without peers the views say unknown', { timeout: 120_000 }, async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'])
  signers.writeBuild('build', '1.0.0')
  await signers.propose('a', 'r1')
  await signers.must('a', 'commit', 'file:r1.req', ...(await signers.sign('r1', 'a')), '--alone')
  const run = (command: string) =>
    signers.run('a', ...`${command} --bootstrap none --host 127.0.0.1 --timeout 300ms`.split(' '))
  const { exit, stdout } = await run('watch --once')
  t.is(exit, 0)
  t.ok(stdout.includes('The state of 1.0.0 is unknown: no peer answered'), stdout)
  t.is((await run('nodes --json')).lines.at(-1)?.code, 'NO_PEERS')
  for (const flag of ['--state fialed', '--label rack']) t.is((await run(`nodes ${flag}`)).exit, 2)
  for (const flag of ['--listen 70000', '--webhook hooks', '--allow-host fleet.test:80']) {
    t.is((await run(`dashboard ${flag}`)).exit, 2, flag)
  }
})

test('a release that has exited is not said to run, but one that has just started is', (t) => {
  const [exited, started] = [
    { health: 'down', forMs: 0 },
    { health: 'starting', forMs: 2_000 }
  ].map((app) =>
    describe({ nodes: [makeRow('a', { release: 'two', state: 'trial', faults: { app } })] })
  )
  t.is(exited, 'v2 is rolling out; no node serves it now (installed on 1 without a working app).')
  t.is(started, 'v2 is rolling out and runs on 1 of 1 node.')
})

const completedOn = (...nodes: ObservedRollout['nodes']) => stateOf({ outcome: 'completed', nodes })

test('a completed release that has failed, and runs nowhere, has failed', (t) => {
  const failed = makeRow('a', { state: 'failed' })
  t.is(completedOn(failed), 'failed')
  for (const other of [
    { state: 'running', release: 'two' },
    { state: 'offline', release: 'two' },
    { state: 'unknown' },
    { state: 'offline', release: null }
  ])
    t.is(completedOn(failed, makeRow('b', other)), 'completed', JSON.stringify(other))
  t.is(completedOn(makeRow('a', { state: 'held' })), 'completed')
})

test('a first release that fails its verify command has failed', (t) => {
  const reason = statusReason('HEALTH_FAILED', 'verify.run exited', { findingKind: 'test' })
  t.is(first(makeRow('a', { release: 'two', state: 'unhealthy', reason })), 'failed')
})
