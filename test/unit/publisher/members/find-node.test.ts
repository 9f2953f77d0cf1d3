// Tests that a node can neither get another revoked nor escape by renaming itself.
import test from 'brittle'
import { DAY } from '../../../../lib/core/base/units.ts'
import { draftRevoke } from '../../../../lib/publisher/drafts/revoke.ts'
import { findNode, slotsToRevoke } from '../../../../lib/publisher/members/find-node.ts'
import { mergeNodes, type KnownNode } from '../../../../lib/publisher/members/known-nodes.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { makeReport } from '../../../support/publisher/dashboard/samples.ts'
import { refusalOf } from '../../../support/error-code.ts'
import { trustStateWith } from '../../../support/core/role-evidence.ts'
import {
  foundNetwork,
  keyOf,
  makeMembership,
  makeRevoke,
  nodePair,
  signRevoke,
  testNowMs
} from '../../../support/core/statements.ts'

const network = foundNetwork()
const invite = nodePair(1_000_001).key
const none = trustStateWith(network)
const slotOneRevoked = trustStateWith(
  network,
  signRevoke(network.id, makeRevoke(network.id, invite, { slots: [1] }))
)
const keyText = (node: number): string => toZ32(nodePair(node).key)

/** Node `n` holds slot `n` and has the nth name. */
function see(names: readonly string[], known: readonly KnownNode[] = [], nowMs = testNowMs) {
  const statuses = names.map((name, node) => ({
    key: nodePair(node).key,
    ageMs: 0,
    report: makeReport({ name })
  }))
  const memberships = names.map((_, node) =>
    makeMembership({ network: network.id, node, slot: node })
  )
  return mergeNodes(known, { statuses, memberships }, nowMs)
}

test('a node is found by name, key or key prefix, also long after it is gone', (t) => {
  const nodes = see(
    [],
    see(['web-1', 'web-10', 'db 1', 'db 2', '東京', '大阪']),
    testNowMs + 99 * DAY
  )
  for (const text of ['web-10', keyText(1), keyText(1).slice(0, 8)]) {
    t.is(findNode(nodes, text, none)?.key, keyText(1))
  }
  t.is(findNode(nodes, 'db 2', none)?.key, keyText(3))
  t.is(findNode(nodes, '大阪', none)?.key, keyText(5))
  for (const text of ['web', 'WEB-1', '', keyText(1).slice(0, 5)])
    t.is(findNode(nodes, text, none), null)
})

test('a name that another node has or imitates is refused', (t) => {
  for (const name of [
    'web-1',
    'web-1 ',
    'Web-1',
    'w\u0435b-1',
    'web-1\u200b',
    'web-1 (no invite)'
  ]) {
    const nodes = see(['web-1', name])
    t.is(
      refusalOf(() => findNode(nodes, 'web-1', none)),
      'USAGE',
      JSON.stringify(name)
    )
    t.is(findNode(nodes, keyText(1), none)?.key, keyText(1))
    t.is(findNode(nodes, 'web-1', slotOneRevoked)?.key, keyText(0), 'until it is revoked')
  }
})

test("a node cannot take another's key for its name", (t) => {
  const prefix = keyText(0).slice(0, 8)
  t.is(
    refusalOf(() => findNode(see(['web', prefix]), prefix, none)),
    'USAGE'
  )
  const nodes = see(['web', keyText(0)])
  t.is(findNode(nodes, keyText(0), none)?.key, keyText(0))
  t.alike(findNode(nodes, keyText(1), none)?.names, [], 'that name is not shown')
})

test('a renamed node is found by its former name for a week', (t) => {
  const renamed = see(['web', 'other'], see(['web', 'stolen']))
  t.is(findNode(renamed, 'stolen', none)?.key, keyText(1))
  t.is(findNode(see(['web', 'other'], renamed, testNowMs + 8 * DAY), 'stolen', none), null)
  const swapped = see(['stolen', 'other'], renamed)
  t.is(
    refusalOf(() => findNode(swapped, 'stolen', none)),
    'USAGE'
  )
})

/** The slots to revoke for node 1, once it has claimed another. */
const slotsOf = (claimed: number, trustState = none): readonly number[] => {
  const memberships = [makeMembership({ network: network.id, node: 1, slot: claimed })]
  const nodes = mergeNodes(see(['web', 'stolen']), { statuses: [], memberships }, testNowMs)
  const node = findNode(nodes, 'stolen', trustState)!
  const others = nodes.filter((other) => other !== node)
  return slotsToRevoke(node, others, trustState).slots.map(({ slot }) => slot)
}

test('all slots of a node are revoked, but never one that another node claims', (t) => {
  t.alike(slotsOf(9), [9, 1])
  t.alike(slotsOf(9, slotOneRevoked), [9])
  t.alike(slotsOf(0), [1], 'the other node keeps the shared slot')
  t.is(
    refusalOf(() => slotsOf(0, slotOneRevoked)),
    'USAGE'
  )
  t.is(
    refusalOf(() => slotsOf(1, slotOneRevoked)),
    'NOTHING_TO_DO'
  )
})

test('another key can repeat a revocation', (t) => {
  const refusals = [4, 5].map((signer) =>
    refusalOf(() => draftRevoke(slotOneRevoked, { invite, slots: [1] }, testNowMs, keyOf(signer)))
  )
  t.alike(refusals, ['NOTHING_TO_DO', null])
})
