// A slot counts again once its other claimants have moved, in any order of arrival.
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import { draftRevoke } from '../../../../lib/publisher/drafts/revoke.ts'
import { slotsToRevoke } from '../../../../lib/publisher/members/find-node.ts'
import { mergeNodes } from '../../../../lib/publisher/members/known-nodes.ts'
import type { Membership } from '../../../../lib/core/records/authority/membership.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { SlotRegistry } from '../../../../lib/core/trust/slot-registry.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { trustStateWith } from '../../../support/core/role-evidence.ts'
import {
  foundNetwork,
  makeMembership,
  nodePair,
  signed,
  testNowMs
} from '../../../support/core/statements.ts'

const network = foundNetwork()
const state = trustStateWith(network)
const claim = (node: number, slot: number): Membership =>
  makeMembership({ network: network.id, node, slot })

test('S103 after every newcomer has moved, each node holds the slot that it claimed last', (t) => {
  const first = Number(process.env['TEST_SEED'] ?? 1) * 1_000
  let collisions = 0
  for (let seed = first; seed < first + 25; seed++) {
    const random = new SeededRandom(seed)
    const slots: number[] = []
    const claims: Membership[] = []
    for (let node = 0; node < 8; node++) {
      let slot = Math.floor(random.next() * 12)
      if (slots.includes(slot)) {
        claims.push(claim(node, slot))
        collisions++
        while (slots.includes(slot)) slot = Math.floor(random.next() * 12)
      }
      claims.push(claim(node, slot))
      slots.push(slot)
    }
    const shuffled = claims
      .map((one) => [random.next(), one] as const)
      .toSorted(([a], [b]) => a - b)
    const registry = new SlotRegistry(state)
    // Peers offer again what a node has not stored.
    for (let round = 0; round < 4; round++)
      for (const [, one] of shuffled) registry.addMembership(one, testNowMs)
    const held = slots.map((_, node) => registry.slotOf(nodePair(node).key)?.certificate.slot)
    t.alike(held, slots, `seed ${seed}`)
  }
  t.ok(collisions > 25)
})

test('S103 further claims give no key a second slot, and no slot a second key', (t) => {
  const registry = new SlotRegistry(state)
  const claims = [claim(1, 1), claim(2, 1), claim(1, 2), claim(2, 2), claim(3, 3), claim(3, 4)]
  for (const one of claims) registry.addMembership(one, testNowMs)
  const members = registry.members().map(({ certificate }) => toHex(certificate.node))
  t.alike(members, [toHex(nodePair(3).key)])
})

test('revoking the node that moved leaves the older one counted, also on a new peer', (t) => {
  const memberships = [claim(1, 5), claim(2, 5), claim(2, 9)]
  const nodes = mergeNodes([], { statuses: [], memberships }, testNowMs)
  const [older, newer] = [1, 2].map((n) => nodes.find(({ key }) => key === toZ32(nodePair(n).key))!)
  const { slots, left } = slotsToRevoke(newer!, [older!], state)
  t.alike([slots.map(({ slot }) => slot), left.map(({ slot }) => slot)], [[9], [5]])
  t.alike(slotsToRevoke(older!, [newer!], state), { slots: older!.slots, left: [] })

  const { certificate } = memberships[1]!
  const target = { invite: certificate.invite, slots: [9], claims: [certificate] }
  const revoked = trustStateWith(
    network,
    signed(draftRevoke(state, target, testNowMs).statement, [4])
  )
  const pool = new Pool(revoked)
  for (const { wire } of memberships) pool.offer(wire, testNowMs)
  const isMember = [1, 2].map((node) => pool.memberOf(nodePair(node).key) !== null)
  t.alike([isMember, pool.doubledSlots()], [[true, false], 0])
})
