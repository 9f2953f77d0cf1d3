/** Tests that a members-only network admits its signers without an invite, and nobody else. */
import test from 'brittle'
import { equal, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { ROLE } from '../../../../lib/core/records/authority/roles.ts'
import { delegationInput } from '../../../../lib/core/records/frames/signing.ts'
import type { Delegate } from '../../../../lib/core/trust/delegation.ts'
import { sign, type KeyPair } from '../../../../lib/core/trust/keys.ts'
import {
  makeNetwork,
  makeNode,
  membershipOf,
  pairOf,
  revokeOf,
  sameTrustState,
  seal,
  type Node,
  type NodeOptions
} from '../../../support/net/test-network.ts'
import { waitFor } from '../../../support/wait.ts'

const network = makeNetwork('members')
const running = () => ({ channel: 'stable', epoch: 1, seq: 7 })
const colleague = pairOf('colleague')

function member(slot: number): NodeOptions {
  const nodePair = pairOf(`n${slot}`)
  return { knows: [network.first], membership: membershipOf(network, slot, nodePair), nodePair }
}

function delegateOf({ key }: KeyPair, signedBy: KeyPair): Delegate {
  const pair = pairOf('delegate')
  const keys = { signer: key, delegate: pair.key }
  const signature = sign(delegationInput(keys), signedBy)
  return { pair, delegation: { ...keys, signature }, membership: null }
}

const signer = (pair: KeyPair): NodeOptions => ({ delegates: [delegateOf(pair, pair)] })
const via = ({ gossip }: Node): NodeOptions => ({ peers: [gossip.address()!] })
const isRefused = ({ gossip }: Node): boolean => gossip.whyNoPeers()?.cause === 'refused'
const isLinked = (a: Node, b: Node): boolean =>
  a.gossip.peers().some(({ key, ready }) => ready && equal(key, b.gossip.key))

function trustWith(version: number, added: readonly KeyPair[]): Bytes {
  const others = added.map(({ key }) => ({ key, label: 'new', draw: null, organisation: null }))
  const roles = network.trust.roles.map((role) =>
    role.role === ROLE.brake ? { ...role, members: [...role.members, ...others] } : role
  )
  const trust = { ...network.trust, version, roles }
  return seal(network.id, { tag: 'trust', trust }, [network.signer])
}

test('a signer is admitted in both directions, also before it has the trust', async (t) => {
  const node = await makeNode(t, network, { ...member(0), running })
  const dialling = await makeNode(t, network, { ...signer(network.signer), ...via(node) })
  const dialled = await makeNode(t, network, signer(network.signer))
  const other = await makeNode(t, network, { ...member(1), ...via(dialled) })
  await waitFor('the trust', () => sameTrustState(node, dialling) && sameTrustState(other, dialled))
  t.ok(isLinked(node, dialling) && isLinked(dialled, other))
  t.alike(dialling.gossip.peers()[0]?.running, running(), 'it learns what the node runs')
})

test('an unlisted key and a forged delegation learn nothing', async (t) => {
  const node = await makeNode(t, network, { ...member(0), running })
  const forged = { delegates: [delegateOf(network.signer, colleague)] }
  const strangers = [
    await makeNode(t, network, { ...signer(colleague), ...via(node) }),
    await makeNode(t, network, { ...forged, ...via(node) })
  ]
  for (const stranger of strangers) {
    await waitFor('the greeting', () => isLinked(stranger, node))
    t.is(stranger.gossip.peers()[0]?.running, null)
  }
  await waitFor('the refusals', () => strangers.every(isRefused))
  for (const stranger of strangers) t.is(stranger.authority.trustState.trust, null)
})

test('a node that lacks the trust which added a signer gets it from that signer', async (t) => {
  const knows = [network.first, trustWith(2, []), trustWith(3, [colleague])]
  const added = await makeNode(t, network, { ...signer(colleague), knows })
  const outdated = await makeNode(t, network, { ...member(1), ...via(added) })
  await waitFor('the link', () => isLinked(outdated, added))
  t.is(outdated.authority.trustState.trust?.body.version, 3)
})

test('a removed signer is cut off', async (t) => {
  const knows = [network.first, trustWith(2, [colleague])]
  const node = await makeNode(t, network, { ...member(0), knows })
  const removed = await makeNode(t, network, { ...signer(colleague), ...via(node) })
  await waitFor('the link', () => isLinked(node, removed))
  await node.authority.intake(trustWith(3, []), 'test')
  t.absent(isLinked(node, removed))
})

test('a node that was revoked while offline learns of that, and of nothing else', async (t) => {
  const knows = [network.first, revokeOf(network, [1]), network.era]
  const node = await makeNode(t, network, { ...member(0), knows })
  const revoked = await makeNode(t, network, { ...member(1), ...via(node) })
  await waitFor('its revocation', () => revoked.authority.trustState.revokes.length === 1)
  t.absent(isLinked(node, revoked))
  t.is(revoked.authority.trustState.eras.length, 0)
})

test('a newcomer without an invite follows a network that was members-only at first', async (t) => {
  const trust = { ...network.trust, version: 2, access: 'any' } as const
  const opened = seal(network.id, { tag: 'trust', trust }, [network.signer])
  const knows = [network.first, opened, network.era]
  const node = await makeNode(t, network, { ...member(0), knows })
  const newcomer = await makeNode(t, network, via(node))
  await waitFor('every statement', () => sameTrustState(node, newcomer))
  t.ok(isLinked(newcomer, node))
  t.absent(newcomer.events.some(({ event }) => event === 'gossip-cut'))
})
