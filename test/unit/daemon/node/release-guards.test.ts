// S19: a release is authorized again immediately before it becomes active.
import test from 'brittle'
import type { Bytes } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import { evaluateGuards } from '../../../../lib/daemon/node/release-guards.ts'
import { withApprovalExtensions } from '../../../../lib/core/records/authority/approval-extensions.ts'
import type { Control } from '../../../../lib/core/records/authority/control.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import type { AuthorityCheckInput } from '../../../../lib/core/rollout/approval/authority-checks.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import type { KnownRelease } from '../../../../lib/core/trust/state/known-statement.ts'
import {
  emptyTrustState,
  findStoredRelease
} from '../../../../lib/core/trust/state/derive-state.ts'
import {
  foundNetwork,
  headUnder,
  idOfStatement,
  makeControl,
  makeRelease,
  makeTrust,
  person,
  signControl,
  signRelease,
  signTrust,
  testNowMs
} from '../../../support/core/statements.ts'
import { admitAll } from '../../../support/core/role-evidence.ts'

const network = foundNetwork()
const first = signRelease(network.id, makeRelease(network.id))
const next = signRelease(network.id, makeRelease(network.id, { seq: 2, label: '2.0.0' }), [1, 2])
const nextId = idOfStatement(next)

function trustStateOf(...statements: readonly Statement[]): TrustState {
  return admitAll(emptyTrustState(network.id), statements)
}

interface Overrides {
  readonly ms?: number
  readonly skewMs?: number
  readonly halted?: boolean
}

function verdict(trustState: TrustState, now: Overrides = {}, id: Bytes = nextId): string {
  const known: KnownRelease = findStoredRelease(trustState, id)!
  const moment: AuthorityCheckInput = {
    trustState,
    pool: new Pool(trustState),
    nowMs: now.ms ?? testNowMs,
    clockSkewMs: now.skewMs ?? null,
    platform: 'linux-x64',
    attest: 0
  }
  const result = evaluateGuards(moment, known, { first: false, halted: now.halted ?? false })
  return 'why' in result ? `${result.tag}: ${result.why}` : result.tag
}

function control(fields: Partial<Control>, release = nextId): Statement {
  return signControl(network.id, makeControl(network.id, release, fields))
}

const base = [network.first, first, next] as const

test('votes and endorsements are checked again before activation', (t) => {
  const { policy } = makeRelease(network.id)
  const endorser = { key: person(9).key, name: 'auditor' }
  const verdictWith = (terms: Partial<Policy['approvals']>, named: typeof endorser | null) => {
    const ext = withApprovalExtensions([], { ballot: null, endorser: named })
    const required = { ...policy, approvals: { ...policy.approvals, ...terms }, ext }
    const release = makeRelease(network.id, { seq: 3, policy: required })
    const statement = signRelease(network.id, release, [1, 2])
    return verdict(trustStateOf(...base, statement), {}, idOfStatement(statement))
  }
  t.is(verdictWith({}, null), 'confirmed')
  t.is(verdictWith({}, endorser), 'withhold: auditor has not endorsed it')
  const voted = verdictWith({ votesNeedPpm: 500_000 }, null)
  t.ok(voted.startsWith('withhold: 0 yes, 0 no of '), voted)
})

test('S19 a release with a quorum and no objection is confirmed', (t) => {
  t.is(verdict(trustStateOf(...base)), 'confirmed')
})

test('S19 a signer who is removed while a release is under way no longer counts', (t) => {
  const without = makeTrust({ version: 2, roles: { release: { members: [1, 3], threshold: 2 } } })
  const after = trustStateOf(...base, signTrust(network.id, without, [1, 2]))
  t.is(verdict(after), 'withhold: 1 of 2 signatures (p1) under trust 2')
  const stricter = makeTrust({
    version: 2,
    roles: { release: { members: [1, 2, 3], threshold: 3 } }
  })
  t.is(
    verdict(trustStateOf(...base, signTrust(network.id, stricter, [1, 2]))),
    'withhold: 2 of 3 signatures (p1, p2) under trust 2',
    'the current threshold applies'
  )
})

test('S19 removing a signer who did not sign the release has no effect', (t) => {
  const other = makeTrust({ version: 2, roles: { release: { members: [1, 2], threshold: 2 } } })
  t.is(verdict(trustStateOf(...base, signTrust(network.id, other, [1, 2]))), 'confirmed')
})

test('S19 a new trust epoch withholds releases signed in the old one', (t) => {
  const epoch = makeTrust({ version: 2, epoch: 2 })
  const after = trustStateOf(...base, signTrust(network.id, epoch, [1, 2]))
  t.ok(verdict(after).startsWith('withhold: '), verdict(after))
})

test('S22 an expired trust installs nothing', (t) => {
  const trustState = trustStateOf(...base)
  const { expiresMs } = trustState.trust!.body
  t.is(verdict(trustState, { ms: expiresMs - 1 }), 'confirmed')
  t.is(verdict(trustState, { ms: expiresMs }), 'withhold: trust 1 has expired')
})

test('S17 a trust fork blocks installation', (t) => {
  const one = signTrust(network.id, makeTrust({ version: 2 }), [1, 2])
  const two = signTrust(network.id, makeTrust({ version: 2, feeds: [] }), [2, 3])
  const forked = trustStateOf(...base, one, two)
  t.ok(forked.fork.length > 0)
  t.is(verdict(forked), 'withhold: two trust documents conflict')
})

test('S42 two releases with one number install neither', (t) => {
  const twin = signRelease(network.id, makeRelease(network.id, { seq: 2, label: 'other' }), [2, 3])
  const trustState = trustStateOf(...base, twin)
  t.is(verdict(trustState), 'withhold: conflicts with 1 more of the same sequence number')
  t.is(
    verdict(trustState, {}, idOfStatement(twin)),
    'withhold: conflicts with 1 more of the same sequence number'
  )
  t.is(verdict(trustState, {}, idOfStatement(first)), 'confirmed')
})

test('a last-moment pause, floor or abort takes effect', (t) => {
  t.is(
    verdict(trustStateOf(...base, control({ action: 'pause' }))),
    'withhold: paused by the signers'
  )
  const fix = signRelease(
    network.id,
    makeRelease(network.id, { seq: 3, label: '3.0.0', floor: { tag: 'self' } })
  )
  const below = verdict(trustStateOf(...base, fix))
  t.ok(below.startsWith('withhold: below the floor '), below)
  t.is(verdict(trustStateOf(...base, control({ action: 'abort' }))), 'halted: aborted')
})

test('an abort takes precedence over a pause or a halt', (t) => {
  const both = trustStateOf(...base, control({ action: 'pause' }), control({ action: 'abort' }))
  t.is(verdict(both, { halted: true }), 'halted: aborted')
  t.is(verdict(trustStateOf(...base), { halted: true }), 'halted: halted', 'by the fleet alone')
  const lone = control({ action: 'pause' }, idOfStatement(first))
  t.is(verdict(trustStateOf(...base, lone)), 'confirmed', 'for a different release')
})

test('a pause lifted by a quorum no longer blocks (S65)', (t) => {
  const pause = control({ action: 'pause' })
  const head = headUnder(1, network.id, testNowMs + MINUTE)
  const resume = control({ head, action: 'resume', resume: 1, lifts: [idOfStatement(pause)] })
  t.is(verdict(trustStateOf(...base, pause, resume)), 'confirmed')
})

test('S47 clock skew above an hour blocks in either direction', (t) => {
  const trustState = trustStateOf(...base)
  for (const skewMs of [-HOUR - 1, HOUR + 1]) {
    t.is(
      verdict(trustState, { skewMs }),
      'withhold: this clock is more than an hour off the median of its peers'
    )
  }
  for (const skewMs of [-HOUR, 0, HOUR]) t.is(verdict(trustState, { skewMs }), 'confirmed')
})
