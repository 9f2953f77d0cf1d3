import test from 'brittle'
import { assert, constantFrom, property, shuffledSubarray, tuple } from 'fast-check'
import { equal, toHex } from '../../../../lib/core/base/bytes.ts'
import type { Control } from '../../../../lib/core/records/authority/control.ts'
import {
  encodeCanonical,
  type Statement
} from '../../../../lib/core/records/authority/statement.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import {
  emptyTrustState,
  toStateInput,
  deriveTrustState
} from '../../../../lib/core/trust/state/derive-state.ts'
import { Admission } from '../../../../lib/core/trust/intake/admission.ts'
import { admit } from '../../../../lib/core/trust/intake/admit.ts'
import { authorityDigest } from '../../../../lib/core/trust/queries/state-digest.ts'
import {
  drawEntry,
  foundNetwork,
  headUnder,
  idOfStatement,
  makeAnchor,
  makeControl,
  makeEra,
  makeRelease,
  makeRevoke,
  makeTrust,
  nodePair,
  signControl,
  signed,
  signEra,
  signRelease,
  signRevoke,
  signTrust,
  testNowMs,
  unsigned,
  type TrustSpec
} from '../../../support/core/statements.ts'
import { testPolicy } from '../../../support/core/policy.ts'

// Compares incremental admission with full derivation over rotations, forks, epochs, conflicting
// releases, controls and drafts.
const anchors = [makeAnchor(3)]
const draw = { draw: { members: [3] } }
const network = foundNetwork({ roles: draw, anchors })
const { id } = network

function trustOf(version: number, members: readonly number[], spec: TrustSpec = {}): Statement {
  const role = { members, threshold: 2 }
  const roles = { root: role, release: role, ...draw }
  const trust = makeTrust({ version, anchors, ...spec, roles })
  return signTrust(id, trust, [1, 2, 3, 11, 12])
}

const second = trustOf(2, [2, 3, 11])
const rival = trustOf(2, [1, 2, 12])
const third = trustOf(3, [2, 3, 12])
const raised = trustOf(4, [3, 11, 12], { epoch: 2 })
const old = signRelease(id, makeRelease(id), [1, 2, 3, 11])
const oldId = idOfStatement(old)
const under = headUnder(2, idOfStatement(second))
const late = headUnder(4, idOfStatement(raised))
const next = signRelease(id, makeRelease(id, { seq: 2, floor: { tag: 'self' } }), [1, 2, 3, 12])
const nextId = idOfStatement(next)
const twin = signRelease(id, makeRelease(id, { seq: 2, notes: 'twin' }), [2, 3, 11])
const beta = signRelease(id, makeRelease(id, { channel: 'beta', seq: 7, head: under }), [2, 3])
const after = signRelease(id, makeRelease(id, { epoch: 2, head: late }), [11, 12])

/** Two releases that reuse a draw number. */
const drawn = [5, 6].map((seq) => {
  const fields = { seq, drawSigners: [anchors[0]!.key], drawNumber: 9 }
  const bare = unsigned(id, { tag: 'release', release: makeRelease(id, fields) })
  const entries = [
    drawEntry(bare, 3, anchors[0]!, 9),
    ...signRelease(id, makeRelease(id), []).entries
  ]
  return signRelease(id, makeRelease(id, fields), [1, 2]).entries.reduce(
    (all, entry) => ({ ...all, entries: [...all.entries, entry] }),
    { ...bare, entries }
  )
})

const control = (release: Uint8Array, fields: Partial<Control>): Statement =>
  signControl(id, makeControl(id, release, fields), [1, 2, 3])
const pause = control(nextId, {})
const abort = control(oldId, { action: 'abort', floor: { tag: 'release', id: nextId } })
const resume = control(nextId, { action: 'resume', resume: 1, lifts: [idOfStatement(pause)] })
const widen = control(nextId, { action: 'widen', resume: 1, stage: 2 })
const beyond = control(nextId, { action: 'widen', resume: 1, stage: 9 })
const small = testPolicy().plan
const strict = signRelease(
  id,
  makeRelease(id, { seq: 3, policy: testPolicy({ plan: { stages: small.stages.slice(0, 2) } }) }),
  [1, 2, 3]
)
const tooFar = control(idOfStatement(strict), { action: 'widen', stage: 3 })
const era = signEra(id, makeEra(id), [2, 3])
const cancelled = signEra(id, makeEra(id, { seq: 2, action: 'cancel' }), [2, 3])
const revoke = signRevoke(id, makeRevoke(id, nodePair(5).key), [4])
/** A statement of an unknown type: ignorable from 128 up, critical below. */
const unknown = (type: number): Statement => {
  const { body } = unsigned(id, { tag: 'release', release: makeRelease(id) })
  const canonical = encodeCanonical(id, type, body)
  return signed({ network: id, type, body, canonical, entries: [] }, [2, 3])
}
const later = [unknown(200), unknown(9)]

const statements = [
  second,
  rival,
  third,
  raised,
  old,
  next,
  twin,
  beta,
  after,
  ...drawn,
  strict,
  pause,
  abort,
  resume,
  widen,
  beyond,
  tooFar,
  era,
  cancelled,
  revoke,
  ...later
]
/** Each statement, both complete and split into single signatures. */
const deliveries = [
  ...statements,
  ...statements.flatMap((item) => item.entries.map((entry) => ({ ...item, entries: [entry] })))
]
const places = [...deliveries.keys()]

function ids(list: readonly { readonly id: Uint8Array }[]): string {
  return list.map((item) => toHex(item.id).slice(0, 12)).join(' ')
}

/** Serializes a trust state, ignoring insertion order. */
function snapshot(trustState: TrustState): string {
  const { trust, trusts, fork, adopted, releases, controls, eras, revokes, lifted } = trustState
  const stored = [...trustState.held]
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([hex, item]) => {
      const { signers } = item.parsed.known
      return `${hex} ${item.settled} ${signers.length} ${JSON.stringify(item.status)}`
    })
  return [
    `${trust === null ? '-' : ids([trust])} ${adopted === null ? '-' : ids([adopted])}`,
    ...[trusts, fork, releases, controls, eras, revokes].map(ids),
    [...lifted].toSorted().join(' '),
    toHex(authorityDigest(trustState)),
    ...stored
  ].join('\n')
}

function start(): TrustState {
  const verdict = admit(emptyTrustState(id), network.first, testNowMs)
  if (verdict.tag !== 'admitted') throw new Error(verdict.tag)
  return verdict.trustState
}

test('incremental admission matches full derivation at every step', async (t) => {
  let steps = 0
  const tags = new Set<string>()
  await assert(
    property(shuffledSubarray(places), (order) => {
      let trustState = start()
      for (const place of order) {
        const verdict = admit(trustState, deliveries[place]!, testNowMs)
        tags.add('code' in verdict ? `${verdict.tag} ${verdict.code}` : verdict.tag)
        if (!('trustState' in verdict) || verdict.trustState === null) continue
        trustState = verdict.trustState
        steps++
        const whole = snapshot(deriveTrustState(toStateInput(trustState)))
        if (snapshot(trustState) !== whole) {
          throw new Error(`after ${place}:\n${snapshot(trustState)}\n---\n${whole}`)
        }
      }
    }),
    { numRuns: 120 }
  )
  t.ok(steps > 500, `${steps} steps`)
  for (const tag of [
    'admitted',
    'improved',
    'kept TRUST_FORK',
    'kept DRAW_REUSED',
    'kept UNSUPPORTED',
    'pending THRESHOLD_NOT_MET',
    'refused CONTROL_OUT_OF_BOUNDS',
    'refused WRONG_EPOCH'
  ]) {
    t.ok(tags.has(tag), tag)
  }
})

test('the result is independent of batch size', async (t) => {
  const cut = constantFrom(3, 8, 400)
  await assert(
    property(tuple(shuffledSubarray(places), cut), ([order, size]) => {
      const single = inBatches(order, 1)
      const rounds = inBatches(order, size)
      if (snapshot(single) !== snapshot(rounds)) {
        throw new Error(`${snapshot(single)}\n---\n${snapshot(rounds)}`)
      }
    }),
    { numRuns: 120 }
  )
  t.pass('rounds of 1, 3, 8 and all')
})

function inBatches(order: readonly number[], size: number): TrustState {
  let trustState = start()
  for (let at = 0; at < order.length; at += size) {
    const admission = new Admission(trustState)
    for (const place of order.slice(at, at + size)) admission.take(deliveries[place]!, testNowMs)
    trustState = admission.finish()
  }
  return trustState
}

test('admission does not mutate earlier states', (t) => {
  const before = start()
  const was = snapshot(before)
  const admission = new Admission(before)
  t.is(admission.finish(), before, 'unchanged when nothing is admitted')
  admission.take(deliveries[0]!, testNowMs)
  const between = admission.finish()
  const text = snapshot(between)
  for (const item of deliveries) admission.take(item, testNowMs)
  t.is(snapshot(before), was)
  t.is(snapshot(between), text)
  t.ok(equal(between.network, id))
})
