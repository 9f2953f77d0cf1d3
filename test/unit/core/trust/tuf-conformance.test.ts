import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { DAY } from '../../../../lib/core/base/units.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import type { Trust } from '../../../../lib/core/records/authority/trust.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import { admittedReleases } from '../../../../lib/core/trust/state/release-order.ts'
import { hasKey } from '../../../../lib/core/trust/state/quorum.ts'
import { emptyTrustState, isTrustExpired } from '../../../../lib/core/trust/state/derive-state.ts'
import { verifyMembership } from '../../../../lib/core/trust/membership.ts'
import { SlotRegistry } from '../../../../lib/core/trust/slot-registry.ts'
import { permission } from '../../../../lib/core/trust/queries/release-permission.ts'
import { signedDateMs } from '../../../../lib/core/trust/queries/trust-dates.ts'
import { bareNode, nodeOf, verdictText } from '../../../support/core/authority.ts'
import {
  foundNetwork,
  headUnder,
  idOf,
  idOfStatement,
  keyOf,
  makeMembership,
  makeRelease,
  makeRevoke,
  makeTrust,
  nodePair,
  signed,
  signRelease,
  signRevoke,
  signTrust,
  testNowMs,
  unsigned,
  type TrustSpec
} from '../../../support/core/statements.ts'
import { applyStatement } from '../../../support/core/role-evidence.ts'

// Equivalents of the TUF conformance cases other than rotation, named after the originals.
const network = foundNetwork()

function trustOf(version: number, spec: TrustSpec = {}): Trust {
  return makeTrust({ version, ...spec })
}

function after(...statements: readonly Statement[]): TrustState {
  return statements.reduce(applyStatement, emptyTrustState(network.id))
}

/** Root keys change at every version, so that each trust is needed to reach the next. */
function walkingChain(length: number, spec: TrustSpec = {}): readonly Statement[] {
  return Array.from({ length }, (_, index) => {
    const version = index + 2
    const [a, b] = version === 2 ? [1, 2] : [10 + version - 1, 40 + version - 1]
    const root = { members: [10 + version, 40 + version], threshold: 2 }
    const trust = trustOf(version, { ...spec, roles: { ...spec.roles, root } })
    return signTrust(network.id, trust, [a, b, 10 + version, 40 + version])
  })
}

test('test_root_expired: intermediates that have expired are walked through', (t) => {
  const old = walkingChain(4, { expiresMs: testNowMs - DAY })
  const [newest] = walkingChain(5).slice(-1)
  const trustState = after(network.first, ...old)
  t.is(trustState.trust?.body.version, 5)
  t.ok(isTrustExpired(trustState, testNowMs), 'the latest trust has expired')
  t.absent(isTrustExpired(after(network.first, ...old, newest!), testNowMs))
  t.absent(isTrustExpired(trustState, testNowMs - 2 * DAY), 'according to the injected clock')
})

test('test_expired_local_root: an expired trust still leads to the next', async (t) => {
  const short = foundNetwork({ expiresMs: testNowMs - 1 })
  const node = await nodeOf(short)
  t.ok(isTrustExpired(node.authority.trustState, testNowMs))
  const next = signTrust(short.id, trustOf(2), [1, 2])
  t.is(verdictText(await node.take(next)), 'admitted')
  t.absent(isTrustExpired(node.authority.trustState, testNowMs))
  const again = await node.restart()
  t.absent(isTrustExpired(again.authority.trustState, testNowMs))
})

test('test_targets_fast_forward_recovery: a raised epoch undoes 999999.0.0', async (t) => {
  const node = await nodeOf(network)
  const label = '999999.0.0'
  const stolen = signRelease(
    network.id,
    makeRelease(network.id, { seq: 2 ** 32 - 1, label, floor: { tag: 'self' } }),
    [1, 2]
  )
  t.is(verdictText(await node.take(stolen)), 'admitted')
  const roles = { release: { members: [3, 31, 32], threshold: 2 } }
  const second = signTrust(network.id, trustOf(2, { epoch: 2, roles }), [1, 3])
  await node.take(second)
  t.is(admittedReleases(node.authority.trustState, 'stable').length, 0)
  const head = headUnder(2, idOfStatement(second))
  const recovered = makeRelease(network.id, { head, epoch: 2, seq: 1, label: '1.0.1' })
  t.is(verdictText(await node.take(signRelease(network.id, recovered, [3, 31]))), 'admitted')
  t.alike(node.authority.height('stable'), { epoch: 2, seq: 1 })
  t.is(verdictText(await node.take(stolen)), 'known', 'its replay changes nothing')
  t.is(admittedReleases(node.authority.trustState, 'stable').length, 1)
})

test('test_targets_fast_forward_recovery: numbering continues if the epoch is not raised', async (t) => {
  const node = await nodeOf(network)
  const stolen = makeRelease(network.id, { seq: 2 ** 32 - 1 })
  await node.take(signRelease(network.id, stolen))
  const roles = { release: { members: [3, 31, 32], threshold: 2 } }
  const second = signTrust(network.id, trustOf(2, { roles }), [1, 3])
  await node.take(second)
  const head = headUnder(2, idOfStatement(second))
  await node.take(signRelease(network.id, makeRelease(network.id, { head, seq: 5 }), [3, 31]))
  t.alike(node.authority.height('stable'), { epoch: 1, seq: 2 ** 32 - 1 }, 'never lowered')
})

test('test_targets_404: progress before a gap is kept', async (t) => {
  const chain = walkingChain(4)
  const node = await nodeOf(network)
  await node.take(chain[0]!, chain[1]!)
  t.is(verdictText(await node.take(chain[3]!)), 'refused TRUST_GAP', 'version 4 is missing')
  t.is(node.authority.trustState.trust?.body.version, 3)
  const again = await node.restart()
  t.is(again.authority.trustState.trust?.body.version, 3, 'unchanged after a restart')
  await again.take(chain[2]!, chain[3]!)
  t.is(again.authority.trustState.trust?.body.version, 5)
})

test('test_cached_role_is_verified_against_current_delegator: permission is recounted', (t) => {
  const release = signRelease(network.id, makeRelease(network.id), [1, 2])
  const before = after(network.first, release)
  t.is(before.releases.length, 1)
  const roles = { release: { members: [2, 31, 32], threshold: 2 } }
  const second = signTrust(network.id, trustOf(2, { roles }), [1, 2])
  const trustState = after(network.first, release, second)
  t.is(trustState.releases.length, 0)
  const stored = trustState.held.get(toHex(idOfStatement(release)))!.parsed
  t.alike(stored.tag === 'release' && permission(trustState, stored.known), {
    have: 1,
    need: 2,
    signers: ['p2']
  })
})

test('unlisted delegate: only listed builders have the build role', (t) => {
  const roles = { build: { members: [61, 62], threshold: 2 } }
  const trustState = after(network.first, signTrust(network.id, trustOf(2, { roles }), [1, 2]))
  const { body } = trustState.trust!
  t.ok(hasKey(body, 'build', keyOf(61)))
  t.absent(hasKey(body, 'build', keyOf(63)))
  t.absent(hasKey(body, 'build', keyOf(1)), 'the release role does not imply the build role')
})

test('revoked delegate: a builder that the next trust drops is unlisted again', (t) => {
  const roles = { build: { members: [61, 62], threshold: 2 } }
  const second = signTrust(network.id, trustOf(2, { roles }), [1, 2])
  const third = signTrust(
    network.id,
    trustOf(3, { roles: { build: { members: [62], threshold: 1 } } }),
    [1, 2]
  )
  t.absent(hasKey(after(network.first, second, third).trust!.body, 'build', keyOf(61)))
})

test('unlisted delegate: rejects unauthorized and future-dated memberships', (t) => {
  const trustState = after(network.first)
  const good = makeMembership({ network: network.id, slot: 1, node: 1 })
  t.is(verifyMembership(trustState, good, testNowMs).tag, 'member')
  const unlisted = makeMembership({ network: network.id, slot: 1, node: 1, enroller: 5 })
  const verdict = verifyMembership(trustState, unlisted, testNowMs)
  t.is(verdict.tag === 'refused' && verdict.code, 'NOT_ELIGIBLE')
  const beyond = makeMembership({
    network: network.id,
    slot: 3,
    node: 1,
    inviteFields: { slots: 4 },
    certificateFields: { issuedMs: testNowMs + DAY }
  })
  const ahead = verifyMembership(trustState, beyond, testNowMs)
  t.is(
    ahead.tag === 'refused' && ahead.code,
    'CLOCK_SKEW',
    'not valid yet when dated in the future'
  )
})

test('revoked delegate: revoke ends a slot, an invite, or all of an enroller', async (t) => {
  const node = await bareNode(network)
  await node.take(network.first)
  const members = (invite: number): SlotRegistry => {
    const slots = new SlotRegistry(node.authority.trustState)
    for (const slot of [1, 2]) {
      slots.addMembership(
        makeMembership({ network: network.id, invite, slot, node: 10 * invite + slot }),
        testNowMs
      )
    }
    return slots
  }
  t.is(members(1).members().length, 2)
  const inviteKey = nodePair(1_000_001).key
  await node.take(signRevoke(network.id, makeRevoke(network.id, inviteKey, { slots: [1] })))
  t.is(members(1).members().length, 1)
  await node.take(signRevoke(network.id, makeRevoke(network.id, inviteKey)))
  t.is(members(1).members().length, 0)
  t.is(members(2).members().length, 2, 'other invites are unaffected')
  const stranger = signRevoke(network.id, makeRevoke(network.id, nodePair(1_000_002).key), [5])
  t.is(verdictText(await node.take(stranger)), 'refused THRESHOLD_NOT_MET')
  t.is(members(2).members().length, 2)
  const roles = { enrol: { members: [14] } }
  await node.take(signTrust(network.id, trustOf(2, { roles }), [1, 2]))
  t.is(members(2).members().length, 0)
})

test('a change of variables advances the signed date too', (t) => {
  const variables = {
    head: headUnder(1, network.id, testNowMs + DAY),
    channel: 'stable',
    seq: 1,
    edits: [{ name: 'A', action: 'unset' }] as const,
    earlier: [],
    group: idOf(1),
    channelKey: idOf(1),
    sealed: idOf(1),
    ext: []
  }
  const change = signed(unsigned(network.id, { tag: 'variables', variables }), [1, 2])
  t.is(signedDateMs(after(network.first, change)), testNowMs + DAY)
})

test('test_faketime: only a current quorum advances the signed date', (t) => {
  const dated = makeRelease(network.id, { head: headUnder(1, network.id, testNowMs + 9 * DAY) })
  t.is(signedDateMs(after(network.first)), network.trust.issuedMs)
  const short = signRelease(network.id, dated, [1])
  t.is(signedDateMs(after(network.first, short)), network.trust.issuedMs, 'one key is not a quorum')
  const whole = signRelease(network.id, dated, [1, 2])
  t.is(signedDateMs(after(network.first, whole)), testNowMs + 9 * DAY)
  const roles = { release: { members: [2, 31, 32], threshold: 2 } }
  const second = signTrust(network.id, trustOf(2, { roles }), [1, 2])
  t.is(signedDateMs(after(network.first, whole, second)), network.trust.issuedMs, 'retired since')
})
