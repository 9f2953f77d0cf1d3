// Whether a rollout goes on by itself, and which command is recommended if it does not.
import test from 'brittle'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { listProblems } from '../../../../lib/core/problems/list.ts'
import type { OutlookFacts, OutlookNode } from '../../../../lib/core/problems/outlook-waits.ts'
import { outlookOf } from '../../../../lib/core/problems/outlook.ts'
import { statusReason } from '../../../../lib/core/records/status-reason.ts'
import { makeRow } from '../../../support/publisher/dashboard/samples.ts'

type Changes = Partial<Omit<OutlookFacts, 'view'>> & Partial<OutlookFacts['view']>

/** The problems are those of the nodes. */
function look(changes: Changes) {
  const { nodes = [makeRow('a')], stages = 0, state = 'filling' } = changes
  const view = {
    canaries: 0,
    good: 0,
    failures: 0,
    stage: 1,
    resume: 0,
    waits: [],
    next: null,
    ...changes
  }
  const releases = [
    { release: 'two', label: 'v2', hasSelector: false, stages },
    { release: 'one', label: 'v1', hasSelector: false }
  ]
  const outcome = state === 'halted' ? ('halted' as const) : null
  const rollout = { release: 'two', stage: view.stage, outcome, retrying: new Set<string>() }
  const channel = { channel: 'stable', releases, rollout, inService: null, nodes }
  const problems = listProblems({ channels: [channel] })
  const known = { channel: 'stable', release: 'two', label: 'v2', isPlanned: false, problems }
  const outlook = outlookOf({ ...known, ...changes, state, stages, nodes, view })
  return { outlook, problems }
}

/** The outlook's text, followed by its commands. */
function say(changes: Changes): readonly string[] {
  const { outlook } = look(changes)
  return outlook === null ? [] : [outlook.text, ...outlook.remedies.map(({ command }) => command)]
}

const named = (...names: readonly string[]) => ({ names, keys: names, count: names.length })
const canary = (fields: Parameters<typeof makeRow>[1] = {}): OutlookNode =>
  makeRow('a', { release: 'two', state: 'trial', ...fields })
const failed = makeRow('a', { state: 'failed', reason: statusReason('CRASH_LOOP', 'it crashed') })
const held = (name: string) => makeRow(name, { state: 'held', reason: statusReason('hold', '') })
const nextStep = (action: 'report' | 'retry', nodes = named('a')) =>
  ({ kind: 'nodes', action, nodes }) as const
const goesOn = (what: string) => [`v2 goes on by itself: it waits for ${what}`]
const waits = (what: string) => [`v2 waits for ${what}`]

test('a rollout that has ended has no outlook', (t) => {
  for (const state of ['completed', 'aborted', 'ended']) t.alike(say({ state }), [])
})

test('the usual course names the awaited nodes', (t) => {
  t.alike(say({}), goesOn('a canary to install it'))
  const next = nextStep('report', { ...named('a'), names: ['a (12345678)'] })
  t.alike(say({ nodes: [canary()], canaries: 1, next }), goesOn('a to pass it'))
  const closed = makeRow('a', { reason: statusReason('window', '') })
  t.alike(say({ state: 'hold', nodes: [closed] }), goesOn('the next maintenance window of a'))
})

test('a member that does no work on the release is what the rollout waits for', (t) => {
  const idle = makeRow('b', {
    release: 'two',
    faults: { stalled: { name: 'height', forMs: MINUTE } }
  })
  const [text] = say({ nodes: [canary(), idle], canaries: 2, good: 1, next: nextStep('report') })
  t.ok(text?.startsWith('v2 waits for b to do work again'), text)
})

test('a rollout goes on by itself only on nodes that can, and without a later approval', (t) => {
  const usual = { nodes: [canary(), makeRow('b')], canaries: 1, next: nextStep('report') }
  const errors = { outcome: 'failed', count: 9, requests: 90, spanMs: MINUTE, usualPpm: 0 }
  const doubts: Record<string, Changes> = {
    lost: { nodes: [makeRow('b')] },
    revoked: { nodes: [canary({ reason: statusReason('revoked', '') })] },
    failing: { nodes: [canary({ faults: { errors } })] },
    approval: { stages: 3, approvedStage: 2 }
  }
  for (const [name, doubt] of Object.entries(doubts))
    t.alike(say({ ...usual, ...doubt }), waits('a to pass it'), name)
  t.alike(say({ ...usual, stages: 3, approvedStage: 2, stage: 2 }), goesOn('a to pass it'))
  t.alike(say({ waits: [{ kind: 'cannot-run', nodes: named('a') }], ageMs: 9 * MINUTE }), [
    'v2 cannot go on yet: it cannot run on a; it was published 9 min ago'
  ])
})

test('a brake needs a person, who learns who set it and why', (t) => {
  const text = 'braked by ben ("it loses writes"), 23 h left'
  for (const isLastStep of [true, undefined])
    t.alike(
      say({ state: 'hold', waits: [{ kind: 'brake', text }], ...(isLastStep && { isLastStep }) }),
      [
        `v2 needs a person: it is ${text}; the rollout then continues, unless it is aborted`,
        'ota-publish abort two',
        'ota-publish resume two'
      ]
    )
})

test('an outage pages nobody however long it lasts, and has its duration', (t) => {
  const observation = {
    result: 'fails',
    forMs: 90 * MINUTE,
    ageMs: 0,
    runningMs: null,
    variablesMs: null
  }
  const nodes = [
    makeRow('a', { ageMs: 0, observation, faults: { outage: { release: 'two', error: '' } } })
  ]
  for (const state of ['filling', 'stalled'])
    t.alike(say({ state, canaries: 1, nodes }), waits('the outage to end, for 1.5 h so far'))
})

test('nodes with one name are told apart by their keys', (t) => {
  const nodes = ['k1', 'k2'].map((key) => ({ ...failed, key, name: 'vm' }))
  t.is(say({ state: 'halted', nodes })[0], 'v2 needs a person: it failed on vm (k1), vm (k2)')
})

test('members that have started it are awaited, until their results are overdue', (t) => {
  const unpassed = { canaries: 2, waits: [{ kind: 'unpassed', nodes: named('b', 'c') }] } as const
  t.alike(say(unpassed), waits('one of b, c to pass it, before more nodes install it'))
  t.alike(say({ ...unpassed, state: 'stalled' }), [
    'v2 needs a person: no further node starts it until it has passed on one of b, c',
    'ota-publish nodes',
    'ota-publish abort two',
    'ota-publish widen two'
  ])
})

test('a reading is awaited, until the result is overdue', (t) => {
  const rises = { name: 'height', gapMs: 0, gaps: 0, intervalMs: SECOND, awaited: 1, fromMs: 0 }
  const timing = { runningMs: MINUTE, handoverMs: null, readingGapMs: null, rises }
  const awaits = { kind: 'metrics', requests: 0, needed: 0, leftMs: null }
  const facts = { canaries: 1, nodes: [canary({ pace: { requestsPerHour: 0, awaits, timing } })] }
  t.alike(say(facts), waits('the metric height to rise on a, for 1 min so far'))
  t.alike(say({ ...facts, state: 'stalled' }).slice(0, 2), [
    'v2 needs a person: the metric height has not risen on a',
    'ota-publish nodes'
  ])
})

test('a planned switch needs nobody, and a stall beside a busy hook is not told to abort', (t) => {
  const planned = waits('its planned switch, such as at a block height')
  t.alike(say({ state: 'stalled', isPlanned: true }), planned)
  const busy = makeRow('a', { faults: { waiting: { cause: 'busy', forMs: MINUTE, members: [] } } })
  t.alike(say({ state: 'stalled', nodes: [busy] }).slice(1), ['ota-publish nodes'])
})

const waiting = (forMs: number, state: string) => {
  const members = [{ key: 'bbbbbbbb', state }]
  const nodes = [makeRow('a', { faults: { waiting: { cause: 'unavailable', forMs, members } } })]
  return say({ nodes, awaitedMembers: 'b' })
}

const losing = (forMs: number, state: string, changes: Changes = {}) => {
  const nodes = [canary({ faults: { canary: { forMs, members: [{ key: 'bbbbbbbb', state }] } } })]
  return say({ nodes: [...nodes, makeRow('c')], canaries: 1, next: nextStep('report'), ...changes })
}

test('a canary that has lost a member waits for that member, and the first hint is about it', (t) => {
  const needs =
    'v2 needs a person: other members have been unavailable since a installed it, and it waits until they are back'
  const others = ['ota-publish abort two', 'ota-publish widen two --all']
  t.alike(
    losing(70 * SECOND, 'silent'),
    waits('the members that have become unavailable, for 1 min so far')
  )
  t.alike(losing(3 * MINUTE, 'silent'), [
    needs,
    'ota-node status',
    'ota-publish revoke bbbbbbbb',
    ...others
  ])
  const obstacle = { kind: 'finding', nodes: named('a'), finding: null, hasStatus: true } as const
  t.alike(
    losing(40 * SECOND, 'down', { waits: [obstacle] }),
    waits('a to pass it, before more nodes install it'),
    'an election'
  )
  t.alike(losing(MINUTE, 'down', { waits: [obstacle] }), [
    needs,
    others[0],
    'ota-publish why bbbbbbbb',
    others[1]
  ])
})

test('a group that cannot move needs a person once a restart would be over', (t) => {
  t.alike(waiting(10 * SECOND, 'silent'), waits('b'))
  t.alike(waiting(5 * MINUTE, 'restarting'), waits('b, for 5 min so far'))
  t.alike(waiting(5 * MINUTE, 'silent'), [
    'v2 needs a person: too many members are unavailable for another one to stop its app',
    'ota-node status',
    'ota-publish revoke bbbbbbbb'
  ])
})

test('a release that stays without passing is accepted only as an alternative, by one stage', (t) => {
  const obstacle = { kind: 'finding', nodes: named('a'), finding: null, hasStatus: true } as const
  const nodes = [canary({ faults: { finding: { state: 'question', text: 'it is idle' } } })]
  const [text, first, ...others] = say({
    state: 'hold',
    nodes,
    waits: [obstacle],
    stages: 5,
    stage: 2
  })
  t.ok(text?.startsWith('v2 needs a person: it measures worse on a'))
  t.is(first, 'ota-publish why a')
  t.alike(others, ['ota-publish abort two', 'ota-publish widen two --to 3'])
  t.alike(
    say({ state: 'hold', nodes: [canary(), makeRow('b')], waits: [obstacle] }),
    waits('a to pass it, before more nodes install it'),
    'a check that is only pending'
  )
  t.alike(say({ state: 'hold', nodes: [canary()], waits: [obstacle] }), waits('a to pass it'))
})

test('a release that has cut its canary off twice needs a person, who is advised to abort it', (t) => {
  const obstacle = { kind: 'finding', nodes: named('a'), finding: null, hasStatus: true } as const
  const reason = statusReason('NO_PEERS', 'it lost all peers', { kind: 'host-fault' })
  const nodes = [canary({ release: 'one', state: 'failed', reason })]
  for (const state of ['hold', 'stalled'] as const) {
    const [text, first] = say({ state, nodes, waits: [obstacle] })
    t.ok(text?.startsWith('v2 needs a person: a lost all peers with it twice'))
    t.is(first, 'ota-publish abort two')
  }
})

test('a pause or an approval is ended only if nothing points at the release', (t) => {
  const obstacles = [
    [{ kind: 'pause' }, 'ota-publish resume two'],
    [{ kind: 'widen', stage: 2 }, 'ota-publish widen two --to 2']
  ] as const
  const rejecting = makeRow('a', { state: 'held', reason: statusReason('operator', '') })
  for (const [obstacle, command] of obstacles) {
    const facts = { state: 'hold', stages: 3, waits: [obstacle] }
    t.is(say(facts)[1], command)
    t.alike(say({ ...facts, nodes: [failed] }).slice(1, 3), ['ota-publish why a', command])
    t.alike(say({ ...facts, nodes: [rejecting] }).slice(1, 3), ['ota-publish nodes', command])
  }
  const obstacle = { kind: 'pause' } as const
  t.ok(
    say({
      state: 'hold',
      canaries: 1,
      isLastStep: true,
      waits: [obstacle],
      nodes: [canary()]
    })[0]?.includes('needs a person') === false
  )
})

test('an operator is needed only if the rollout cannot do without that node', (t) => {
  const needed = ['v2 needs a person: it waits for the operator of a', 'ota-node unhold']
  t.alike(say({ nodes: [held('a')] }).slice(0, 2), needed)
  t.ok(say({ nodes: [held('a'), makeRow('b')] })[0]?.includes('by itself'))
  t.ok(say({ nodes: [held('b'), canary()], canaries: 1, good: 1 })[0]?.includes('by itself'))
  const facts = { nodes: [held('a'), makeRow('b')], canaries: 1 }
  t.alike(
    say({ ...facts, next: nextStep('report') }),
    waits('the operator of a, but for a few hours at most')
  )
  t.is(say({ ...facts, failures: 1, next: nextStep('retry') })[0], needed[0])
})

test('after a halt, abort comes first only while it moves a node', (t) => {
  const halted = { state: 'halted', failures: 1, nodes: [failed] }
  const running = { ...halted, nodes: [failed, makeRow('b', { release: 'two' })] }
  t.alike(say(halted).slice(0, 2), ['v2 needs a person: it failed on a', 'ota-publish release DIR'])
  t.is(say(running)[1], 'ota-publish abort two')
  t.is(say({ ...running, isConversion: true })[1], 'ota-publish release DIR')
  t.alike(say({ state: 'halted', waits: [{ kind: 'lost', nodes: named('b', 'c') }] }).slice(0, 2), [
    'v2 needs a person: its canaries b, c stopped answering after they installed it, and Upswell cannot tell whether the release or their machines are at fault; to go on if it is the machines, run: ota-publish resume two',
    'ota-node doctor'
  ])
})

test('in an open network, every way out of a failure is offered', (t) => {
  const obstacle = {
    kind: 'signers',
    isRetried: false,
    next: 'widen',
    excluded: ['old'],
    suspect: 'a'
  } as const
  t.alike(say({ state: 'hold', failures: 1, nodes: [failed], waits: [obstacle] }).slice(1), [
    'ota-publish abort two',
    'ota-publish why a',
    'ota-publish widen two',
    'ota-publish resume two --exclude old --exclude a'
  ])
})

const question = { state: 'question', text: 'a new page fails' }

test('a node that asks needs a person, also in its second attempt', (t) => {
  const regression = { state: 'measuring', attempt: 2, finding: '' }
  for (const faults of [{ finding: question }, { finding: question, regression }]) {
    const { outlook, problems } = look({ nodes: [canary({ faults })], canaries: 1 })
    t.alike([outlook?.needsPerson, outlook?.cause], [true, 'question'])
    t.alike(
      problems.map(({ kind }) => kind),
      ['resources']
    )
  }
})

const worse = (step: string, forMs = 0) => ({
  finding: { state: 'worse', text: 'the reading is worse' },
  turn: { release: 'two', step, forMs }
})

test('a worse reading needs a person once the old version has not helped, or cannot be tested', (t) => {
  const suspended = { kind: 'finding', nodes: named('a'), finding: null, hasStatus: true } as const
  const needs = (...nodes: readonly OutlookNode[]) => {
    const { outlook } = look({ state: 'hold', nodes, waits: [suspended] })
    return outlook?.needsPerson === true ? outlook.remedies.slice(-2).map(({ kind }) => kind) : null
  }
  const waiter = canary({ faults: worse('waiting') })
  t.is(needs(canary({ faults: worse('worse') })), null)
  t.is(needs(waiter, makeRow('b', { faults: worse('testing') })), null)
  t.alike(needs(waiter, makeRow('b', { faults: worse('outage') })), ['abort', 'widen'])
  t.alike(needs(canary({ faults: worse('worse', 15 * MINUTE) })), ['abort', 'widen'])
})

test('a release that a node finds broken and keeps needs a person', (t) => {
  const nodes = [
    canary({ faults: { finding: { state: 'regressed', text: 'most requests fail' } } })
  ]
  const finding = { kind: 'finding', nodes: named('a'), finding: null, hasStatus: true } as const
  const { outlook } = look({ state: 'hold', nodes, waits: [finding] })
  t.alike([outlook?.needsPerson, outlook?.remedies.at(-1)?.kind], [true, 'widen-all'])
})

test('a finding is not about the version to which its node is rolling back', (t) => {
  const leaving = makeRow('a', {
    release: 'one',
    state: 'rolling-back',
    faults: { finding: question }
  })
  t.alike(look({ state: 'aborted', nodes: [leaving] }).problems, [])
})

const causeOf = (node: OutlookNode) => {
  const { outlook, problems } = look({ nodes: [node], canaries: 1 })
  return [problems.find(({ kind }) => kind === 'outage')?.severity, outlook?.cause]
}

test('a rollout waits for an outage only if a node does', (t) => {
  const shared = { release: 'two', isOngoing: true, awaitsVerdict: true }
  const diagnosis = {
    worksAgain: false,
    isUnblamed: false,
    shared,
    risenRoute: null,
    compared: null
  }
  t.alike(causeOf(canary({ faults: { diagnosis } })), ['critical', 'nodes'])
  t.alike(causeOf(makeRow('a', { faults: { diagnosis } })), ['critical', 'outage'])
})

test('a wait without words of its own is quoted', (t) => {
  t.alike(say({ state: 'hold', waits: [{ kind: 'established-pass' }] }), [
    'v2 cannot go on yet: only new nodes have reported success'
  ])
  const overdue = { kind: 'overdue', nodes: named('a') } as const
  t.is(
    say({ state: 'stalled', canaries: 1, waits: [overdue] })[0],
    'v2 needs a person: no result from a'
  )
})
