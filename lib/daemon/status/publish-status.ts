import { hostname } from 'node:os'
import type { Closable } from '../../core/base/resource.ts'
import type { NodeConfig } from '../../host/config/schema.ts'
import type { Deployer } from '../../host/deploy/deployer.ts'
import type { RunnerStatus } from '../../host/deploy/runners/registry.ts'
import type { GossipNetwork } from '../../net/gossip/gossip-network.ts'
import type { Node } from '../node/node.ts'
import { decodeMembership } from '../../core/records/authority/membership.ts'
import { plainReason } from '../../net/replica/wait-reason.ts'
import { checkMembershipTerms } from '../../core/trust/membership.ts'
import { isBelowCheckpoint } from '../../core/trust/state/derive-state.ts'
import type { DaemonContext } from '../context.ts'
import { countNodesAhead, withCommandPhase } from '../first-install-order.ts'
import { findInviteCopies } from '../identity/invite-copies.ts'
import { buildFleetReport } from './fleet-report.ts'
import { shareFailures, sharesFailures } from './share-failures.ts'

/** Gossips the node's status and serves its failures, as far as its policy allows. */
export function publishStatus(
  context: DaemonContext,
  node: Node,
  gossip: GossipNetwork,
  { failures, services, folders: { command } }: Pick<Deployer, 'failures' | 'folders' | 'services'>
): Closable {
  const { authority, config, identity, pool } = context
  shareFailures(context, gossip, failures)
  const read = async () => {
    const [status, why] = await Promise.all([node.status(), node.why(null)])
    const name = publicName(config, status.member && !pool.isOpen)
    const trust = authority.trustState.trust?.body
    const { service }: RunnerStatus = services.status()
    const isServiceFailing = service?.health === 'bad'
    const report = buildFleetReport({ status, why, name, failures: failures.all, isServiceFailing })
    const isIdle = report.state === 'running' || report.state === 'waiting'
    return {
      ...withCommandPhase(report, command.phase),
      ...(isIdle &&
        hasEnded(context) && {
          reason: plainReason('revoked', 'revoked, or its invite has ended')
        }),
      hasInvite: name === null ? undefined : (await findInviteCopies(context)).length > 0,
      sharesFailures: trust !== undefined && sharesFailures(config.policy, trust)
    }
  }
  // In an open network anyone could create nodes that claim to be ahead.
  const members = () =>
    pool.isOpen ? [] : gossip.status.table.list().filter(({ key }) => pool.seatOf(key) !== null)
  const own = { key: identity.pair.key, channel: config.channel }
  command.connect({
    nodesAhead: () => countNodesAhead(own, members()),
    onPhaseChange: () => gossip.status.refresh()
  })
  if (config.policy.status !== 'off') gossip.names.report({ pair: identity.pair, read })
  return { close: node.onEvent(() => gossip.status.refresh()) }
}

function hasEnded({ identity, authority: { trustState } }: DaemonContext): boolean {
  if (identity.membership === null || isBelowCheckpoint(trustState) || !trustState.trust)
    return false
  const refusal = checkMembershipTerms(trustState, decodeMembership(identity.membership))
  return refusal?.code === 'NOT_ELIGIBLE'
}

/** Without an invite the publisher may be a stranger, so the host name is not disclosed. */
export function publicName({ name, policy }: NodeConfig, isEnrolled: boolean): string | null {
  if (policy.status !== 'on') return null
  return name ?? (isEnrolled ? hostname().replace(/\..*/, '') : null)
}
