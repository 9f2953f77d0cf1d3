/** Eviction of statements when the trust state reaches its limits. */
import test from 'brittle'
import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import {
  authoritySetMax,
  channelsMax,
  permanentStatementsMax,
  releasesKeptMax,
  trustForksMax
} from '../../../../lib/core/base/limits.ts'
import type { Control } from '../../../../lib/core/records/authority/control.ts'
import type { Release } from '../../../../lib/core/records/authority/release.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import { admittedReleases } from '../../../../lib/core/trust/state/release-order.ts'
import {
  emptyTrustState,
  toStateInput,
  deriveTrustState
} from '../../../../lib/core/trust/state/derive-state.ts'
import { Admission, type AdmissionResult } from '../../../../lib/core/trust/intake/admission.ts'
import { admit } from '../../../../lib/core/trust/intake/admit.ts'
import { authorityDigest } from '../../../../lib/core/trust/queries/state-digest.ts'
import {
  isLifted,
  refusals,
  resumeNumber
} from '../../../../lib/core/trust/queries/release-permission.ts'
import {
  foundNetwork,
  headUnder,
  idOf,
  idOfStatement,
  makeControl,
  makeEra,
  makeRelease,
  makeRevoke,
  makeTrust,
  nodePair,
  signControl,
  signEra,
  signRelease,
  signRevoke,
  signTrust,
  testNowMs
} from '../../../support/core/statements.ts'

// One signature is a quorum here: these tests sign thousands of statements.
const singleSigner = { members: [1, 2, 3], threshold: 1 }
const network = foundNetwork({ roles: { root: singleSigner, release: singleSigner } })
const { id } = network
const start = admitAll(emptyTrustState(id), [network.first])

function releaseOf(seq: number, fields: Partial<Release> = {}): Statement {
  const head = headUnder(1, id, testNowMs + seq)
  return signRelease(id, makeRelease(id, { seq, head, ...fields }), [1])
}

function controlOf(release: Bytes, fields: Partial<Control> = {}): Statement {
  return signControl(id, makeControl(id, release, fields), [1])
}

function releases(count: number, from = 1, fields: Partial<Release> = {}): readonly Statement[] {
  return Array.from({ length: count }, (_, index) => releaseOf(from + index, fields))
}

interface BatchResult {
  readonly trustState: TrustState
  readonly rulings: readonly AdmissionResult[]
}

function admitBatch(
  before: TrustState,
  all: readonly Statement[],
  inUse: readonly Bytes[] = []
): BatchResult {
  const admission = new Admission(before, { inUse })
  const rulings = all.map((item) => admission.take(item, testNowMs))
  return { trustState: admission.finish(), rulings }
}

function admitAll(before: TrustState, all: readonly Statement[]): TrustState {
  return admitBatch(before, all).trustState
}

function holds({ held }: TrustState, statement: Statement): boolean {
  return held.has(toHex(idOfStatement(statement)))
}

/** The trust state that would result without eviction. */
function withoutEviction(before: TrustState, all: readonly Statement[]): TrustState {
  let items = new Map(toStateInput(before).items)
  for (const item of all) {
    const verdict = admit(start, item, testNowMs)
    if (!('trustState' in verdict) || verdict.trustState === null) continue
    const hex = toHex(idOfStatement(item))
    items = new Map([...items, [hex, verdict.trustState.held.get(hex)!]])
  }
  return deriveTrustState({ ...toStateInput(before), items })
}

test('evicts the oldest releases without changing the digest', (t) => {
  const all = releases(400)
  const trustState = admitAll(start, all)
  t.is(trustState.held.size, authoritySetMax)
  t.ok(all.slice(-releasesKeptMax).every((item) => holds(trustState, item)))
  t.absent(holds(trustState, all[0]!))
  t.alike(authorityDigest(trustState), authorityDigest(withoutEviction(start, all)))
  const again = admit(trustState, all[0]!, testNowMs)
  t.is(again.tag === 'refused' && again.code, 'OVER_LIMIT', 'an evicted release is refused')
  t.ok(again.tag === 'refused' && again.isObsolete, 'as one that is no longer of use')
  t.is(admitAll(start, all.slice(0, 255)).held.size, 256, 'nothing is evicted below the limit')
})

test('a flood never evicts a pause, abort, floor or trust', (t) => {
  const [first, second, third] = releases(3)
  const abort = controlOf(idOfStatement(first!), {
    action: 'abort',
    floor: { tag: 'release', id: idOfStatement(second!) }
  })
  const pause = controlOf(idOfStatement(second!))
  const standing = releaseOf(4, { floor: { tag: 'self' } })
  const next = signTrust(
    id,
    makeTrust({ version: 2, roles: { root: singleSigner, release: singleSigner } }),
    [1]
  )
  const early = [first!, second!, third!, abort, pause, standing, next]
  const before = admitAll(start, early)
  const ids = [first!, second!, third!].map(idOfStatement)
  const was = ids.map((item) => stops(before, item))
  const target = idOfStatement(releaseOf(10))
  const flood = [
    ...releases(300, 10),
    ...Array.from({ length: 300 }, (_, index) => twinOf(index)),
    ...Array.from({ length: 300 }, (_, index) => wideningOf(target, index)),
    ...Array.from({ length: 200 }, (_, index) => eraOf(index + 1))
  ]
  const { trustState } = admitBatch(before, flood)
  for (const item of [abort, pause, standing, second!, next, network.first]) {
    t.ok(holds(trustState, item))
  }
  t.alike(
    ids.map((item) => stops(trustState, item)),
    was,
    'the same refusals, by the same statements'
  )
  // The floor still blocks an old release that is replayed.
  const lower = releaseOf(3, { channel: 'stable', notes: 'late' })
  const back = admitBatch(before, [...flood, lower], [idOfStatement(lower)]).trustState
  t.alike(refusals(back, idOfStatement(lower)).floor?.by, idOfStatement(standing))
  t.ok(trustState.held.size <= authoritySetMax)
  t.alike(
    authorityDigest(trustState),
    authorityDigest(withoutEviction(before, flood)),
    'the digest is unchanged'
  )
})

function stops(trustState: TrustState, release: Bytes): readonly string[] {
  const { paused, aborted } = refusals(trustState, release)
  return [...paused, ...aborted].map(toHex)
}

const twinOf = (index: number): Statement => releaseOf(400, { notes: `twin ${index}` })
const wideningOf = (release: Bytes, index: number): Statement =>
  controlOf(release, { action: 'widen', stage: 2, reason: `${index}` })
const eraOf = (seq: number): Statement =>
  signEra(id, makeEra(id, { seq, action: seq % 2 === 0 ? 'cancel' : 'announce' }), [1])

test('S65 replaying an evicted, lifted pause has no effect', (t) => {
  const target = releaseOf(1)
  const release = idOfStatement(target)
  const pauses = Array.from({ length: 64 }, (_, n) => controlOf(release, { reason: `${n}` }))
  const lifts = pauses.map(idOfStatement).toSorted((a, b) => (toHex(a) < toHex(b) ? -1 : 1))
  const resume = controlOf(release, { action: 'resume', resume: 1, lifts })
  const before = admitAll(start, [target, ...pauses, resume])
  const trustState = admitAll(before, releases(400, 10))
  t.ok(
    pauses.every((item) => !holds(trustState, item)),
    'they were evicted'
  )
  t.ok(
    holds(trustState, resume) && holds(trustState, target),
    'the resume and its release are kept'
  )
  const replayed = admitAll(trustState, pauses)
  t.is(refusals(replayed, release).paused.length, 0)
  t.ok(isLifted(replayed, idOfStatement(pauses[0]!)))
  t.is(resumeNumber(replayed, release), 1)
  t.alike(authorityDigest(replayed), authorityDigest(trustState))
})

test('a release in use is never evicted', (t) => {
  const [running] = releases(1)
  const runningId = idOfStatement(running!)
  const before = admitAll(start, [running!])
  t.absent(holds(admitAll(before, releases(400, 10)), running!))
  const kept = admitBatch(before, releases(400, 10), [runningId]).trustState
  t.ok(holds(kept, running!))
  t.is(kept.held.size, authoritySetMax)
})

test('conflicting releases are kept as proof', (t) => {
  const twins = Array.from({ length: 400 }, (_, index) => twinOf(index))
  const trustState = admitAll(start, twins)
  t.is(trustState.held.size, authoritySetMax)
  t.ok(admittedReleases(trustState, 'stable').length >= 2)
  t.alike(authorityDigest(trustState), authorityDigest(withoutEviction(start, twins)))
})

test('stolen old keys exhaust only the abort quota of their own trust', (t) => {
  const roles = { root: singleSigner, release: { members: [5, 6], threshold: 1 } }
  const next = signTrust(id, makeTrust({ version: 2, roles }), [1])
  const target = releaseOf(1, { head: headUnder(2, idOfStatement(next)) })
  const genuine = controlOf(idOfStatement(releaseOf(2)), { action: 'abort' })
  const before = admitAll(start, [next, genuine])
  const junk = Array.from({ length: permanentStatementsMax + 40 }, (_, index) =>
    controlOf(idOf(index), { action: 'abort' })
  )
  const { trustState, rulings } = admitBatch(before, junk)
  t.is(rulings.filter(({ tag }) => tag === 'admitted').length, permanentStatementsMax - 1)
  const last = rulings.at(-1)!
  t.is(last.tag === 'refused' && last.code, 'OVER_LIMIT')
  t.ok(holds(trustState, genuine), 'the earliest arrivals are kept')
  const head = headUnder(2, idOfStatement(next))
  const honest = signControl(
    id,
    makeControl(id, idOfStatement(target), { action: 'abort', head }),
    [5]
  )
  const { rulings: after, trustState: stopped } = admitBatch(trustState, [honest])
  t.is(after[0]!.tag, 'admitted', 'current signers have their own quota')
  t.is(refusals(stopped, idOfStatement(target)).aborted.length, 1)
  const stolen = Array.from({ length: permanentStatementsMax + 5 }, (_, index) =>
    signRevoke(id, makeRevoke(id, nodePair(index).key), [4])
  )
  const { trustState: crowded, rulings: revoked } = admitBatch(before, stolen)
  t.is(revoked.filter(({ tag }) => tag === 'admitted').length, permanentStatementsMax)
  t.is(
    admitBatch(crowded, [genuine, honest]).rulings[1]!.tag,
    'admitted',
    'an enrol key fills only its own quota'
  )
})

test('rejects a ninth channel and keeps the first eight', (t) => {
  const names = Array.from({ length: channelsMax + 1 }, (_, index) => `c${index}`)
  const all = names.map((channel) => releaseOf(1, { channel }))
  const { trustState, rulings } = admitBatch(start, all)
  t.is(rulings.filter(({ tag }) => tag === 'admitted').length, channelsMax)
  const last = rulings.at(-1)!
  t.is(last.tag === 'refused' && last.code, 'OVER_LIMIT')
  t.is(admitBatch(trustState, [releaseOf(2, { channel: 'c0' })]).rulings[0]!.tag, 'admitted')
  const flood = names.slice(0, 8).flatMap((channel) => releases(60, 2, { channel }))
  const full = admitAll(trustState, flood)
  t.is(full.held.size, authoritySetMax)
  for (const channel of names.slice(0, 8)) {
    t.ok(admittedReleases(full, channel).length >= releasesKeptMax, channel)
  }
})

test('S17 only a few conflicting versions of a forked trust are kept', (t) => {
  const rivals = Array.from({ length: trustForksMax + 4 }, (_, index) =>
    signTrust(
      id,
      makeTrust({
        version: 2,
        feeds: [idOf(index)],
        roles: { root: singleSigner, release: singleSigner }
      }),
      [1]
    )
  )
  const { trustState, rulings } = admitBatch(start, rivals)
  t.is(trustState.fork.length, trustForksMax)
  t.is(rulings.filter(({ tag }) => tag === 'refused').length, 4)
})
