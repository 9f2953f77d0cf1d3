import { hostname } from 'node:os'
import type { Closable } from '../../base/resource.ts'
import type { NodeConfig } from '../../config/schema.ts'
import type { FailureStore } from '../../deploy/diagnostics/failure-store.ts'
import type { GossipNetwork } from '../../gossip/gossip-network.ts'
import type { Node } from '../../node/node.ts'
import type { DaemonContext } from '../context.ts'
import { buildFleetReport } from './fleet-report.ts'

/** Gossips the node's status, as far as `policy.status` allows. */
export function publishStatus(
  { config, identity, pool }: DaemonContext,
  node: Node,
  gossip: GossipNetwork,
  failures: FailureStore
): Closable {
  const read = async () => {
    const [status, why] = await Promise.all([node.status(), node.why(null)])
    const name = publicName(config, status.member && !pool.isOpen)
    return buildFleetReport({ status, why, name, failures: failures.all })
  }
  if (config.policy.status !== 'off') gossip.status.report({ pair: identity.pair, read })
  return { close: node.onEvent(() => gossip.status.refresh()) }
}

/** Without an invite the publisher may be a stranger, so the host name is not disclosed. */
export function publicName({ name, policy }: NodeConfig, isEnrolled: boolean): string | null {
  if (policy.status !== 'on') return null
  return name ?? (isEnrolled ? hostname().replace(/\..*/, '') : null)
}
