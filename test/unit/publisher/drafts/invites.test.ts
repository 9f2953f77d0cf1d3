// Tests creating and revoking invites.
import test from 'brittle'
import { alloc } from '../../../../lib/core/base/bytes.ts'
import { makeInvite, parseLabel } from '../../../../lib/publisher/drafts/invite.ts'
import { draftRevoke } from '../../../../lib/publisher/drafts/revoke.ts'
import { decodeInviteFile } from '../../../../lib/core/records/signer-exchange.ts'
import { verifyMembership } from '../../../../lib/core/trust/membership.ts'
import { trustStateWith } from '../../../support/core/role-evidence.ts'
import { MemoryDisk } from '../../../support/core/memory-disk.ts'
import {
  foundNetwork,
  idOf,
  makeMembership,
  makeRevoke,
  nodePair,
  person,
  signed,
  signRevoke,
  testNowMs
} from '../../../support/core/statements.ts'
import { memoryContext, testSigningKey } from '../../../support/cli/publisher-context.ts'
import { codeOf } from '../../../support/error-code.ts'

const makeLabels = (count: number, value: string) =>
  Array.from({ length: count }, (_, n) => ({ name: `label-${n}`, value }))

test('slots or a whole invite can be revoked, but only once', async (t) => {
  const network = foundNetwork()
  const trustState = trustStateWith(network)
  const invite = nodePair(1_000_001).key
  const { body } = draftRevoke(trustState, { invite, slots: [300, 2, 2] }, testNowMs)
  t.ok(body.tag === 'revoke' && body.revoke.slots.length === 2)
  const many = Array.from({ length: 257 }, (_, slot) => slot)
  t.is(await codeOf(() => draftRevoke(trustState, { invite, slots: many }, testNowMs)), 'USAGE')
  const revoked = trustStateWith(
    network,
    signRevoke(network.id, makeRevoke(network.id, invite, { slots: [2] }))
  )
  t.is(await codeOf(() => draftRevoke(revoked, { invite, slots: [2] }, testNowMs)), 'NOTHING_TO_DO')
  t.is(await codeOf(() => draftRevoke(revoked, { invite, slots: [2, 3] }, testNowMs)), null)
  t.is(await codeOf(() => draftRevoke(revoked, { invite, slots: [] }, testNowMs)), null)
  const memberOf = (slot: number) => {
    const membership = makeMembership({ network: network.id, slot, node: slot })
    const draft = draftRevoke(trustState, { invite, slots: [2] }, testNowMs)
    const after = trustStateWith(network, signed(draft.statement, [4]))
    return verifyMembership(after, membership, testNowMs).tag
  }
  t.alike([2, 3].map(memberOf), ['refused', 'member'], 'only the revoked slot loses membership')
  const open = trustStateWith(foundNetwork({ membership: 'open' }))
  t.is(await codeOf(() => draftRevoke(open, { invite, slots: [] }, testNowMs)), 'USAGE')
})

test('an unusable invite is not created', async (t) => {
  const context = memoryContext(new MemoryDisk())
  const trustState = trustStateWith(foundNetwork())
  const unlocked = { ...testSigningKey(4), pair: person(4), feed: idOf(1), drawRoot: idOf(2) }
  const key = { ...unlocked, drawSecret: alloc(32), isExternal: false }
  const create = (labels: readonly { name: string; value: string }[], notAfterMs = 0) =>
    makeInvite(context, trustState, {
      key,
      options: { slots: 3, labels, notAfterMs, nowMs: testNowMs }
    })
  const { invite } = decodeInviteFile(await create([{ name: 'operator', value: 'demo' }]))
  t.alike([invite.slots, invite.weight, invite.labels.length], [3, 1, 1])
  const options = { slots: 1, labels: [], notAfterMs: 0, nowMs: testNowMs, weight: 40 }
  t.is(decodeInviteFile(await makeInvite(context, trustState, { key, options })).invite.weight, 40)
  t.is(await codeOf(() => create(makeLabels(17, 'x'))), 'USAGE', 'at most 16 labels')
  t.is(
    await codeOf(() => create(makeLabels(16, 'x'.repeat(64)))),
    'OVER_LIMIT',
    'membership of 1,024 bytes'
  )
  t.is(
    await codeOf(() => create([...makeLabels(1, 'x'), ...makeLabels(1, 'y')])),
    'USAGE',
    'one value per name'
  )
  t.is(await codeOf(() => create([], testNowMs)), 'USAGE', 'already expired')
  for (const text of [
    'operator',
    '=demo',
    'Operator=demo',
    'a=x\u001b[2J',
    `a=${'x'.repeat(65)}`
  ]) {
    t.is(await codeOf(() => parseLabel(text)), 'USAGE', text.slice(0, 12))
  }
})
