/** What `release --wait` returns for each state of a rollout. */
import test from 'brittle'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import {
  lastVerdict,
  repeatVerdict,
  rolloutVerdict
} from '../../../../lib/publisher/release/rollout-result.ts'
import { asCheckedRollback } from '../../../../lib/core/rollout/plan/immediate-plan.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { findStoredRelease } from '../../../../lib/core/trust/state/derive-state.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { UnresolvedFindings } from '../../../../lib/core/problems/outlook-waits.ts'
import type { NodeFaults } from '../../../../lib/core/records/node-faults.ts'
import { makeRow } from '../../../support/publisher/dashboard/samples.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'
import { statusReason } from '../../../../lib/core/records/status-reason.ts'
import { describeVerification } from '../../../../lib/core/rollout/analysis/checks/verify.ts'
import { analysisCodes } from '../../../../lib/core/records/status-report.ts'

type Status = NonNullable<Parameters<typeof rolloutVerdict>[1]>

const fleet = new SimulatedFleet({ nodes: 0 })
const publish = (seq: number, file: object = {}) => {
  const id = fleet.release(seq, readPolicyFile(file, { nodes: 1 }).policy)
  return findStoredRelease(fleet.trustState, id)!
}
const [older, release, notice] = [publish(1), publish(2), publish(3, { level: 'notify' })]
const approvals = { shadows: null, votes: null, endorsement: null }
const stalled: Status = {
  release,
  state: 'stalled',
  stateAgeMs: MINUTE,
  summary: 'it cannot run on \u001Ba',
  nodeRows: [],
  approvals,
  attested: [],
  attestNeed: 0
}
const verdict = (fields: Partial<Status>) =>
  rolloutVerdict(release, { ...stalled, ...fields }, null)

test('a completed release whose crashes have cost the quorum is no success', (t) => {
  const faults = { lostQuorum: { release: toZ32(release.id), members: 3 } }
  const nodeRows = [makeRow('a', { release: toZ32(release.id), faults })]
  const { code, message = '' } = verdict({ state: 'failed', nodeRows }) ?? {}
  t.is(code, 'HEALTH_FAILED')
  t.ok(message.endsWith('is installed, but has crashed on 3 members at once'), message)
})

test('a first release that one node cannot install is no success', (t) => {
  const failed = makeRow('a', { release: null, target: toZ32(release.id), state: 'failed' })
  t.is(verdict({ state: 'installing', nodeRows: [failed] })?.result, 'failed')
  t.is(verdict({ state: 'installing', nodeRows: [{ ...failed, state: 'downloading' }] }), null)
})

test('a stall is returned with its reason once it has lasted', (t) => {
  t.is(verdict({ stateAgeMs: 1_000 }), null)
  const { result, code, message = '', summary } = verdict({}) ?? {}
  t.alike([result, code, summary], ['stalled', 'STALLED', stalled.summary])
  t.ok(message.startsWith('it cannot run on ') && !message.includes('\u001B'), message)
})

test('a release that has failed after its completion is no success', (t) => {
  const { code, message } = rolloutVerdict(release, { ...stalled, state: 'failed' }, 'completed')!
  t.is(code, 'HEALTH_FAILED')
  t.ok(message.endsWith('failed after its rollout had completed, and no node runs it now'), message)
})

const codeWith = (...reason: Parameters<typeof statusReason>) => {
  const nodeRows = [makeRow('a', { reason: statusReason(...reason) })]
  return verdict({ state: 'completed', releases: [release], nodeRows })?.code
}

test('a first release waits for its verify command', (t) => {
  t.is(codeWith('verify', 'running verify.run'), undefined)
  t.is(codeWith('not-measured', 'not measured: too little traffic'), null)
})

const resultOf = (stateAgeMs: number, row: Parameters<typeof makeRow>[1]) =>
  verdict({ state: 'completed', releases: [release], stateAgeMs, nodeRows: [makeRow('a', row)] })
    ?.result

test('a first release succeeds once it has worked on a node for a while', (t) => {
  const processes = [{ name: 'worker', state: 'unstable', dueMs: null, exit: '' }]
  t.is(resultOf(0, { state: 'trial' }), undefined)
  t.is(resultOf(0, { state: 'running' }), 'completed', 'its trial was shorter')
  t.is(resultOf(MINUTE, { state: 'trial' }), 'completed')
  t.is(resultOf(MINUTE, { state: 'trial', faults: { processes } }), undefined)
})

test('the time limit does not pass a first install that is still being watched', (t) => {
  const last = (row: Parameters<typeof makeRow>[1]) => {
    const fields = { state: 'completed', releases: [release], stateAgeMs: 0 } as const
    return lastVerdict(release, { ...stalled, ...fields, nodeRows: [makeRow('a', row)] }, null)
  }
  const processes = [{ name: 'worker', state: 'unstable', dueMs: null, exit: '' }]
  t.is(last({ state: 'trial' }), null)
  t.is(last({ state: 'running' })?.result, 'completed')
  t.is(last({ state: 'trial', faults: { processes } }), null)
  t.is(lastVerdict(release, { ...stalled, stateAgeMs: 0 }, null), null, 'a stall must still last')
})

test('a failed approval has its own code', (t) => {
  const endorsement = { given: false, text: '' }
  t.is(verdict({ approvals: { ...approvals, endorsement } })?.code, 'NOT_ENDORSED')
  const attested = [{ builders: [], organisations: [], conflicts: [] }]
  t.is(verdict({ attested, attestNeed: 1 })?.code, 'ATTEST_QUORUM_NOT_MET')
  t.is(verdict({ state: 'rejected' })?.code, 'VOTE_NOT_MET')
})

test("another release's state is no verdict, and neither is a lack of peers", (t) => {
  t.is(verdict({ release: older }), null, 'it is queued')
  t.is(verdict({ release: notice })?.result, 'replaced')
  t.is(verdict({ release: notice, state: 'unknown' }), null)
})

test('a release that ended before its number was shared keeps its result', (t) => {
  const status = { ...stalled, release: { ...release, id: older.id } }
  t.is(rolloutVerdict(release, status, null), null)
  t.is(rolloutVerdict(release, status, 'completed')?.result, 'completed')
  t.is(rolloutVerdict(release, status, 'halted')?.result, 'halted')
})

test('a notify-only release succeeds once a node knows of it', (t) => {
  const status = { ...stalled, release: notice, state: 'filling' } as const
  t.is(rolloutVerdict(notice, status, null), null)
  const nodeRows = [makeRow('a', { target: toZ32(notice.id) })]
  const { result, code } = rolloutVerdict(notice, { ...status, nodeRows }, null) ?? {}
  t.alike([result, code], ['announced', null])
})

test('a completed rollout names every node that does not serve the release', (t) => {
  const on = ({ id }: typeof release) => ({ release: toZ32(id), state: 'running' })
  const reason = statusReason('START_FAILED', 'it exited', { exitCode: 1 })
  const nodeRows = [
    makeRow('guest', { ...on(older), member: false }),
    makeRow('served', on(release)),
    makeRow('ahead', on(notice)),
    makeRow('left', { ...on(release), state: 'offline', lastState: 'running' }),
    makeRow('offline', { ...on(older), state: 'offline' }),
    makeRow('held', { ...on(older), state: 'held' }),
    makeRow('down', { ...on(release), state: 'down' }),
    makeRow('was down', { ...on(release), state: 'offline', lastState: 'down' }),
    makeRow('new', { release: null, version: null, state: 'failed', reason })
  ]
  const releases = [notice, release, older]
  const { code, lacking = [] } = verdict({ state: 'completed', nodeRows, releases }) ?? {}
  t.is(code, null)
  t.alike(
    lacking.map(({ name }) => name),
    ['offline', 'held', 'down', 'was down', 'new', 'guest']
  )
  t.is(lacking[4]?.detail, 'failed, no release: it exited (START_FAILED, exit status 1)')
})

/** The codes while waiting and at the timeout, after a node has had these faults for a minute each. */
function codesAfter(minutes: readonly NodeFaults[], canaries = 1, row = {}) {
  const findings = new UnresolvedFindings()
  const rollout = { release: toZ32(release.id), phase: 'filling' }
  const times = minutes.map((faults, minute) => {
    const nodes = [makeRow('a', { release: rollout.release, rollout, faults, ...row })]
    return findings.observe(
      { ...rollout, nodes, view: { canaries, resume: 0 } },
      'filling',
      minute * MINUTE
    )
  })
  const status = { ...stalled, state: 'filling', unresolved: times.at(-1)! } as const
  return [rolloutVerdict, lastVerdict]
    .map((judge) => judge(release, status, null)?.code ?? '-')
    .join(' ')
}

const lasting = (length: number, faults: NodeFaults): NodeFaults[] =>
  Array.from({ length }, () => faults)

test('a block that nobody answers ends the wait, once a question would have ended by itself', (t) => {
  const reason = { code: analysisCodes.hold, text: 'the scheduled job bill keeps failing' }
  const codes = [2, 4, 20, 21].map((length) => codesAfter(lasting(length, {}), 1, { reason }))
  t.alike(codes, ['- -', '- STALLED', '- STALLED', 'STALLED STALLED'])
})

test('a failure that may be an outage ends the wait after ten minutes', (t) => {
  const finding = describeVerification({
    verification: {
      result: 'failed',
      failure: 'exited with code 1',
      isAmbiguous: true,
      replacesTraffic: true,
      waitMs: 0
    }
  })
  const regression = {
    state: 'outage',
    attempt: 1,
    finding,
    findingKind: 'ambiguous-test'
  } as const
  for (const faults of [{ unexplained: { release: toZ32(release.id) } }, { regression }]) {
    t.is(codesAfter(lasting(2, faults)), '- -')
    t.is(codesAfter(lasting(10, faults)), '- STALLED')
    t.is(codesAfter([...lasting(6, faults), {}, ...lasting(5, faults)]), 'STALLED STALLED')
    t.is(codesAfter([...lasting(10, faults), {}]), '- -', 'the outage has ended')
    t.is(codesAfter(lasting(30, faults), 10), '- -', 'the other canaries go on')
  }
  t.is(codesAfter(lasting(30, { unexplained: { release: toZ32(older.id) } })), '- -')
  t.is(
    codesAfter(lasting(30, { regression: { ...regression, findingKind: 'measurement' } })),
    '- -'
  )
})

test('a question that ends by itself fails only a wait whose time has run out', (t) => {
  t.is(codesAfter(lasting(15, { finding: { state: 'question', text: 'idle' } })), '- STALLED')
})

test('a release whose channel has lost all releases is not called replaced', (t) => {
  const { result, code, summary } = rolloutVerdict(release, undefined, null)!
  t.alike([result, code], ['stalled', 'HALTED'], 'scripts for 0.31.0 get the same code')
  t.ok(summary.includes('its signers have changed'))
})

const id = toZ32(release.id)
const about = { target: id, rollout: { release: id, phase: 'completed' } }
const regression = (state: string, attempt = 1) => ({ regression: { state, attempt, finding: '' } })
const reasonOf = (code: string) => statusReason(code, '')
const suspects = { unexplained: { release: id } }
const completedWith = (row: Parameters<typeof makeRow>[1]): Status => ({
  ...stalled,
  state: 'completed',
  releases: [release, older],
  nodeRows: [makeRow('a', { release: id }), makeRow('b', { ageMs: 0, ...about, ...row })]
})

test('a completed rollout is no success while an online member has yet to decide', (t) => {
  const undecided: Record<string, Parameters<typeof makeRow>[1]> = {
    'measures the old version': { state: 'waiting', faults: regression('verifying') },
    'makes its second attempt': { release: id, faults: regression('measuring', 2) },
    'observes the old version after a crash': { state: 'waiting', faults: suspects },
    'fails most requests': {
      release: id,
      faults: { turn: { release: id, step: 'failing', forMs: 0 } }
    },
    'waits for a tester': {
      release: id,
      faults: { turn: { release: id, step: 'waiting', forMs: 0 } }
    },
    'rolls back': { release: id, state: 'rolling-back' },
    'has failed to roll back': {
      state: 'failed',
      reason: reasonOf('TAKE_BACK_FAILED'),
      faults: suspects
    },
    'has just lost its app': { release: id, faults: { app: { health: 'failing', forMs: 0 } } }
  }
  const success = rolloutVerdict(release, completedWith({}), 'completed')!
  t.is(success.code, null)
  for (const [name, row] of Object.entries(undecided)) {
    const status = completedWith(row)
    t.is(rolloutVerdict(release, status, 'completed'), null, name)
    t.is(lastVerdict(release, status, 'completed'), null, `${name}, at the timeout`)
    t.is(repeatVerdict(success, release, status, 'completed'), null, `${name}, when asked again`)
    t.is(rolloutVerdict(release, { ...status, release: notice }, 'completed'), null, name)
  }
})

test('a completed rollback waits for a crash to be explained, but for no measurement', (t) => {
  const policy = asCheckedRollback(release.body.policy)
  const rollback = { ...release, body: { ...release.body, policy } }
  const rollbackCode = (faults: NodeFaults) =>
    rolloutVerdict(rollback, completedWith({ release: id, faults }), 'completed')?.code
  t.is(rollbackCode(regression('regressed')), null)
  t.is(rollbackCode({ turn: { release: id, step: 'failing', forMs: 0 } }), null)
  t.is(rollbackCode({ app: { health: 'failing', forMs: 0 } }), undefined)
  t.is(rollbackCode(suspects), undefined)
})

test('a success waits for no follower, and for no member that is offline or has a result', (t) => {
  const others: Record<string, Parameters<typeof makeRow>[1]> = {
    follower: { member: false, follower: true, faults: suspects },
    offline: { state: 'offline', faults: suspects },
    'first trial': { release: id, state: 'trial' },
    'held by its operator': { kind: 'daemon', state: 'held', reason: reasonOf('hold') },
    'skipped after a regression': {
      kind: 'daemon',
      state: 'held',
      reason: reasonOf('operator'),
      faults: regression('verifying')
    },
    'held after a crash': {
      kind: 'daemon',
      state: 'held',
      reason: reasonOf('hold'),
      faults: suspects
    },
    'host fault': { state: 'failed', reason: reasonOf('NO_SPACE'), faults: suspects },
    'another release': { faults: { unexplained: { release: toZ32(older.id) } } },
    'long without an app': { release: id, faults: { app: { health: 'down', forMs: 5 * MINUTE } } }
  }
  for (const [name, row] of Object.entries(others))
    t.is(rolloutVerdict(release, completedWith(row), 'completed')?.code, null, name)
})

test('one member that cannot decide after a completion ends the wait as a stall', (t) => {
  for (const row of [
    { faults: suspects },
    { faults: regression('outage') },
    { faults: regression('verifying'), reason: reasonOf('window') }
  ]) {
    const status = completedWith({ state: 'waiting', ...row })
    const rollout = { release: id, nodes: status.nodeRows, view: { canaries: 9, resume: 0 } }
    const findings = new UnresolvedFindings()
    const codeAt = (nowMs: number) => {
      const unresolved = findings.observe(rollout, 'completed', nowMs)
      return rolloutVerdict(release, { ...status, unresolved }, 'completed')?.code
    }
    t.alike([0, 9 * MINUTE, 10 * MINUTE].map(codeAt), [undefined, undefined, 'STALLED'])
  }
})
