import { finding, type Finding } from '../../host/deploy/diagnostics/finding.ts'
import type { NodeStatus } from '../status/node-status.ts'

/** Null if the node uses no DHT, or does not know yet. */
export function checkDht({ reachesDht, whyNoPeers }: NodeStatus): Finding | null {
  if (typeof reachesDht !== 'boolean') return null
  if (reachesDht) return finding('dht', 'ok', 'the DHT is reachable')
  if (whyNoPeers?.cause === 'ipv6')
    return finding('dht', 'warn', whyNoPeers.text, whyNoPeers.remedy)
  const text = 'the DHT is unreachable, so only peers with a known address can be found'
  const remedy =
    'allow outbound UDP and DNS, or check --bootstrap; on a closed network, pass --bootstrap none --peers HOST:PORT#KEY to setup'
  return finding('dht', 'warn', text, remedy)
}
