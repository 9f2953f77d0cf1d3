import { hostname } from 'node:os'
import type { Closable } from '../../base/resource.ts'
import type { NodeConfig } from '../../config/schema.ts'
import type { FailureStore } from '../../deploy/diagnostics/failure-store.ts'
import type { GossipNetwork } from '../../gossip/gossip-network.ts'
import type { Node } from '../../node/node.ts'
import type { DaemonContext } from '../context.ts'
import { buildFleetReport } from './fleet-report.ts'
import { shareFailures, sharesFailures } from './share-failures.ts'

/** Gossips the node's status and serves its failures, as far as its policy allows. */
export function publishStatus(
  context: DaemonContext,
  node: Node,
  gossip: GossipNetwork,
  failures: FailureStore
): Closable {
  const { authority, config, identity, pool } = context
  shareFailures(context, gossip, failures)
  const read = async () => {
    const [status, why] = await Promise.all([node.status(), node.why(null)])
    const name = publicName(config, status.member && !pool.isOpen)
    const trust = authority.trustState.trust?.body
    return {
      ...buildFleetReport({ status, why, name, failures: failures.all }),
      sharesFailures: trust !== undefined && sharesFailures(config.policy, trust)
    }
  }
  if (config.policy.status !== 'off') gossip.names.report({ pair: identity.pair, read })
  return { close: node.onEvent(() => gossip.status.refresh()) }
}

/** Without an invite the publisher may be a stranger, so the host name is not disclosed. */
export function publicName({ name, policy }: NodeConfig, isEnrolled: boolean): string | null {
  if (policy.status !== 'on') return null
  return name ?? (isEnrolled ? hostname().replace(/\..*/, '') : null)
}
