/** What a node accepts when an enroller moves it to another invite, and which nodes are moved. */
import { readFileSync } from 'node:fs'
import test from 'brittle'
import * as fc from 'fast-check'
import { fromHex, toHex } from '../../lib/core/base/bytes.ts'
import { decodeMembership } from '../../lib/core/records/authority/membership.ts'
import { remoteRequestFrame, requestSigningInput } from '../../lib/core/records/frames/remote.ts'
import type { InviteFile } from '../../lib/core/records/signer-exchange.ts'
import { claimSlot } from '../../lib/core/trust/invites.ts'
import { verify } from '../../lib/core/trust/keys.ts'
import { boxPairOf, unseal } from '../../lib/core/trust/private/box.ts'
import { deriveSlotKeys, treeSeedOf } from '../../lib/core/trust/private/key-tree.ts'
import { openGrant, sealGrant } from '../../lib/core/trust/private/slot-grant.ts'
import { toZ32 } from '../../lib/core/trust/z32.ts'
import { assignSlots, movableServers } from '../../lib/publisher/remote/move-nodes.ts'
import { SeededRandom } from '../../lib/publisher/sim/random.ts'
import { nodeOf } from '../support/core/authority.ts'
import { inviteFile, privateNetwork as network } from '../support/core/private-network.ts'
import { keyOf, makeRevoke, person, signRevoke } from '../support/core/statements.ts'
import { refusalOf } from '../support/error-code.ts'

const [old, next, third] = [inviteFile(1), inviteFile(2), inviteFile(3)]
const pair = person(20)
const random = new SeededRandom(1)
const nowMs = old.invite.issuedMs + 1_000
const memberOf = (file: InviteFile) =>
  decodeMembership(claimSlot(file, random, { pair, slot: 0, nowMs }))
const grantFor = (node: Uint8Array, file = next) =>
  sealGrant(file, { node, from: old.invite.invite, slot: 1 }, { random, nowMs })

test('a grant gives one slot to one node, and no secret of the invite', async (t) => {
  const { trustState } = (await nodeOf(network)).authority
  const grant = grantFor(pair.key)
  const { membership, slotKeys } = openGrant(grant, { pair, own: memberOf(old), trustState, nowMs })
  const { invite, slot, node } = membership.certificate
  t.alike([toHex(invite), slot, toHex(node)], [toHex(next.invite.invite), 1, toHex(pair.key)])
  t.alike(slotKeys.seeds.map(toHex), deriveSlotKeys(next, 1).seeds.map(toHex))
  const plaintext = toHex(unseal(grant, boxPairOf(pair))!)
  t.absent([next.seed, treeSeedOf(next.seed)].some((secret) => plaintext.includes(toHex(secret))))
})

test('a node refuses a grant that would not leave it a member, or would undo a later move', async (t) => {
  const node = await nodeOf(network)
  const refusal = (grant: Uint8Array, own: InviteFile | null) =>
    refusalOf(() =>
      openGrant(grant, {
        pair,
        own: own && memberOf(own),
        trustState: node.authority.trustState,
        nowMs
      })
    )
  const grant = grantFor(pair.key)
  t.is(refusal(grant, next), refusal(grant, old), 'a repeated request is answered alike')
  t.is(refusal(grantFor(keyOf(21)), old), 'NO_KEY')
  t.is(refusal(grant, third), 'NOT_ELIGIBLE')
  t.is(refusal(grant, null), 'NOT_ELIGIBLE')
  await node.take(
    signRevoke(network.id, makeRevoke(network.id, next.invite.invite, { slots: [1] }))
  )
  t.is(refusal(grant, old), 'NOT_ELIGIBLE', 'the new slot is revoked')
})

const claim = (id: number, file: InviteFile, issuedMs = 1) => ({
  node: keyOf(id),
  invite: file.invite.invite,
  slot: id,
  issuedMs
})
const row = (id: number, change = {}) =>
  ({
    key: toZ32(keyOf(id)),
    name: `n${id}`,
    kind: 'daemon',
    state: 'running',
    member: true,
    ...change
  }) as const

test('only servers that are online, count and still use the invite are moved', (t) => {
  const from = old.invite.invite
  const rows = [
    row(1),
    row(2, { state: 'offline' }),
    row(3, { member: false }),
    row(4, { kind: 'library' }),
    row(5),
    row(6),
    row(7),
    row(8)
  ]
  const claims = [
    claim(5, next, 2),
    ...[1, 2, 3, 4, 5, 6].map((id) => claim(id, old)),
    claim(6, third, 0),
    claim(7, third)
  ]
  t.alike(
    movableServers(rows, claims, from).map(({ name }) => name),
    ['n1', 'n6']
  )
})

test('servers get distinct free slots, and keep their number where they can', async (t) => {
  const numbers = fc.uniqueArray(fc.nat(12), { maxLength: 10 })
  const property = fc.property(
    numbers,
    numbers,
    fc.integer({ min: 1, max: 12 }),
    (held, unavailable, slots) => {
      const moves = held.map((slot) => ({ name: '', node: pair.key, from: pair.key, slot }))
      const isFree = (slot: number) => slot < slots && !unavailable.includes(slot)
      const assign = () => assignSlots(moves, { slots }, unavailable).map(({ slot }) => slot)
      if (held.length > [...Array(slots).keys()].filter(isFree).length)
        return refusalOf(assign) === 'USAGE'
      const given = assign()
      const areKept = held.every((slot, index) => !isFree(slot) || given[index] === slot)
      return areKept && given.every(isFree) && new Set(given).size === held.length
    }
  )
  await t.execution(fc.assert(property, { seed: 1, numRuns: 500 }))
})

test('the test vector of a move', async (t) => {
  const vector = JSON.parse(readFileSync('fixtures/records/move.json', 'utf8')) as Record<
    'network' | 'request' | 'grant',
    string
  >
  const request = remoteRequestFrame.decode(fromHex(vector.request))
  t.is(toHex(remoteRequestFrame.encode(request)), vector.request)
  const isSigned = (grant: Uint8Array) =>
    verify(
      requestSigningInput(fromHex(vector.network), { ...request, grant }),
      request.signature,
      request.signer
    )
  t.alike([isSigned(request.grant!), isSigned(grantFor(pair.key))], [true, false])
  t.is(toHex(unseal(request.grant!, boxPairOf(pair))!), vector.grant)
  t.is(toHex(unseal(grantFor(pair.key), boxPairOf(pair))!), vector.grant)
})
