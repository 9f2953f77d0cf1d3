/** A gossip node driven over IPC, for tests that place it in a network namespace. */
import { toHex } from '../../../lib/base/bytes.ts'
import { makeNetwork, makeNode, type NodeOptions } from '../../support/net/test-network.ts'

export interface PeerReport {
  readonly key: string
  readonly relay: string | null
  /** Keys of the peers that completed the gossip handshake. */
  readonly peers: readonly string[]
  readonly trustVersion: number
}

const { hasTrust, ...options } = JSON.parse(process.argv[2] ?? '') as NodeOptions & {
  hasTrust?: boolean
}
const network = makeNetwork()
const { gossip, authority } = await makeNode({ teardown: () => undefined }, network, {
  host: null,
  knows: hasTrust === true ? [network.first, network.second] : [],
  settleMs: () => 5_000,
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
