/** A gossip node driven over IPC, for tests that place it in a network namespace. */
import { toHex } from '../../../lib/core/base/bytes.ts'
import {
  makeNetwork,
  makeNode,
  membershipOf,
  pairOf,
  revokeOf,
  type NodeOptions
} from '../../support/net/test-network.ts'

export interface PeerReport {
  readonly key: string
  readonly relay: string | null
  /** Keys of the peers that completed the gossip handshake. */
  readonly peers: readonly string[]
  readonly trustVersion: number
}

const { hasTrust, slot, ...options } = JSON.parse(process.argv[2] ?? '') as NodeOptions & {
  hasTrust?: boolean
  /** Makes it a member of a members-only network. */
  slot?: number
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
process.on(
  'message',
  (revoked: number) => void authority.intake(revokeOf(network, [revoked]), 'test')
)
let sent = ''
setInterval(() => {
  const report: PeerReport = {
    key: toHex(gossip.key),
    relay: gossip.relayAddress(),
    peers: gossip.peers().flatMap(({ key, ready }) => (ready ? [toHex(key)] : [])),
    trustVersion: authority.trustState.trust?.body.version ?? 0
  }
  if (JSON.stringify(report) === sent) return
  sent = JSON.stringify(report)
  process.send?.(report)
}, 100)
