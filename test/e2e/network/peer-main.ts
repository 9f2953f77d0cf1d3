/** A gossip node driven over IPC, for tests that place it in a network namespace. */
import { setTimeout } from 'node:timers/promises'
import { equal, toHex } from '../../../lib/base/bytes.ts'
import {
  makeNetwork,
  makeNode,
  membershipOf,
  pairOf,
  revokeOf,
  until,
  type NodeOptions
} from '../../support/net/test-network.ts'

export interface PeerReport {
  readonly key: string
  readonly relay: string | null
  /** Keys of the peers that completed the gossip handshake. */
  readonly peers: readonly string[]
  readonly trustVersion: number
}

const { hasTrust, slot, revokes, ...options } = JSON.parse(process.argv[2] ?? '') as NodeOptions & {
  hasTrust?: boolean
  /** Makes it a member of a members-only network. */
  slot?: number
  /** A slot to revoke a second after its node has connected. */
  revokes?: number
}
const network = makeNetwork(slot === undefined ? 'any' : 'members')
const nodePair = pairOf(`n${slot ?? 0}`)
const { gossip, authority } = await makeNode({ teardown: () => undefined }, network, {
  host: null,
  knows: hasTrust === true ? [network.first, network.second] : [],
  settleMs: () => 5_000,
  ...(slot !== undefined && { nodePair, membership: membershipOf(network, slot, nodePair) }),
  ...options
})
process.on('disconnect', () => process.exit())
setInterval(() => {
  const report: PeerReport = {
    key: toHex(gossip.key),
    relay: gossip.relayAddress(),
    peers: gossip.peers().flatMap(({ key, ready }) => (ready ? [toHex(key)] : [])),
    trustVersion: authority.trustState.trust?.body.version ?? 0
  }
  process.send?.(report)
}, 100)
if (revokes !== undefined) {
  const { key } = pairOf(`n${revokes}`)
  const isConnected = () =>
    gossip.peers().some(({ member }) => member !== null && equal(member, key))
  await until('the node to revoke', isConnected, 150_000)
  await setTimeout(1_000)
  await authority.intake(revokeOf(network, [revokes]), 'test')
}
