import { finding, type Finding } from '../../host/deploy/diagnostics/finding.ts'
import type { NodeStatus } from '../status/node-status.ts'

/** Null if the node uses no DHT, or does not know yet. */
export function checkDht({ reachesDht, hasTcpPeer, whyNoPeers }: NodeStatus): Finding | null {
  if (typeof reachesDht !== 'boolean') return null
  if (reachesDht) return finding('dht', 'ok', 'the DHT is reachable')
  if (hasTcpPeer === true)
    return finding(
      'dht',
      'ok',
      'the DHT is not needed: it is unreachable, but a TCP peer is connected'
    )
  if (whyNoPeers?.cause === 'ipv6')
    return finding('dht', 'warn', whyNoPeers.text, whyNoPeers.remedy)
  const text = 'the DHT is unreachable, so only peers with a known address can be found'
  const remedy =
    'allow outbound UDP and DNS, check --bootstrap, or pass a tcp:// address to --peers; on a closed network, pass --bootstrap none --peers HOST:PORT#KEY to setup'
  return finding('dht', 'warn', text, remedy)
}
