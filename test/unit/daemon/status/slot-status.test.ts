// Tests the reported state of a node's invite slot: waiting, held, doubled or refused.
import test from 'brittle'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import { inviteSlotStatus } from '../../../../lib/daemon/status/invite-slot.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import { emptyTrustState } from '../../../../lib/core/trust/state/derive-state.ts'
import { admit } from '../../../../lib/core/trust/intake/admit.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import {
  foundNetwork,
  makeMembership,
  makeRevoke,
  nodePair,
  signRevoke,
  testNowMs
} from '../../../support/core/statements.ts'

const network = foundNetwork()
const membership = makeMembership({ network: network.id, slot: 3, node: 1 })
const identity = { pair: nodePair(1), membership: membership.wire }

function trustStateWith(...statements: readonly Parameters<typeof admit>[1][]): TrustState {
  let trustState = emptyTrustState(network.id)
  for (const statement of [network.first, ...statements]) {
    const verdict = admit(trustState, statement, testNowMs)
    if (!('trustState' in verdict) || verdict.trustState === null) throw new Error(verdict.tag)
    trustState = verdict.trustState
  }
  return trustState
}

function stateOf(trustState: TrustState, pool: Pool): string | undefined {
  return inviteSlotStatus(identity, { trustState, pool }, testNowMs)?.state
}

test('a slot is held once the membership is in the pool', (t) => {
  const trustState = trustStateWith()
  const pool = new Pool(trustState)
  t.is(stateOf(trustState, pool), 'waiting')
  pool.offer(membership.wire, testNowMs)
  t.is(stateOf(trustState, pool), 'held')
  const view = inviteSlotStatus(identity, { trustState, pool }, testNowMs)
  t.alike([view?.slot, view?.invite], [3, toZ32(membership.invite.invite)])
})

test('S103 a slot claimed by a second node is doubled', (t) => {
  const trustState = trustStateWith()
  const pool = new Pool(trustState)
  pool.offer(membership.wire, testNowMs)
  pool.offer(makeMembership({ network: network.id, slot: 3, node: 2 }).wire, testNowMs)
  t.is(stateOf(trustState, pool), 'doubled')
  pool.offer(makeMembership({ network: network.id, slot: 4, node: 2 }).wire, testNowMs)
  t.is(stateOf(trustState, pool), 'held', 'once the other node has moved')
})

test('a revoked slot is refused; without a trust it waits; without a slot it is null', (t) => {
  const revoke = makeRevoke(network.id, membership.invite.invite, { slots: [3] })
  const trustState = trustStateWith(signRevoke(network.id, revoke))
  t.is(stateOf(trustState, new Pool(trustState)), 'refused')
  const empty = emptyTrustState(network.id)
  t.is(stateOf(empty, new Pool(empty)), 'waiting')
  const nonMember = { ...identity, membership: null }
  t.is(inviteSlotStatus(nonMember, { trustState, pool: new Pool(trustState) }, testNowMs), null)
})
