import { networkRules } from '../../core/evidence/modes.ts'
import { decodeMembership } from '../../core/records/authority/membership.ts'
import { checkMembershipTerms } from '../../core/trust/membership.ts'
import { revokedSlotsOf } from '../../core/trust/revocations.ts'
import { isBelowCheckpoint } from '../../core/trust/state/derive-state.ts'
import type { Deployer } from '../../host/deploy/deployer.ts'
import type { GossipNetwork } from '../../net/gossip/gossip-network.ts'
import type { DaemonContext } from '../context/context.ts'
import { ChannelServers, type OwnMembership } from './channel-servers.ts'
import { ProcessCoordinator } from './process-coordinator.ts'

/** It works without the network until `connectCoordinator` is called. */
export function createCoordinator(context: DaemonContext, deployer: Deployer): ProcessCoordinator {
  const monitor = deployer.furtherProcesses
  const coordinator = new ProcessCoordinator({ ...context, monitor })
  monitor.onPoll = async () => await coordinator.update()
  return coordinator
}

export function connectCoordinator(
  coordinator: ProcessCoordinator,
  context: DaemonContext,
  gossip: GossipNetwork
): void {
  const { clock, config, identity, pool } = context
  const servers = new ChannelServers({
    clock,
    statuses: () =>
      gossip.status.table
        .list()
        .filter(
          ({ report }) => report.processes !== undefined && report.channel === config.channel
        ),
    isMember: (key) => !networkRules(pool).knowsMembers || pool.memberOf(key) !== null,
    ownMembership: () => ownMembership(context)
  })
  coordinator.connect({
    key: identity.pair.key,
    get isVisible() {
      return config.policy.status !== 'off' && servers.mayBeElected()
    },
    servers: () => servers.counted(),
    hasPeers: () => gossip.peers().length > 0,
    poll: () => gossip.status.poll(),
    refresh: () => gossip.status.refresh()
  })
}

function ownMembership({
  identity,
  pool,
  authority: { trustState }
}: DaemonContext): OwnMembership {
  const { membership, pair } = identity
  if (membership === null || pool.memberOf(pair.key) !== null || isBelowCheckpoint(trustState))
    return 'valid'
  const decoded = decodeMembership(membership)
  const { invite, slot } = decoded.certificate
  if (revokedSlotsOf(trustState, invite)?.includes(slot) === true) return 'revoked'
  const hasEnded = checkMembershipTerms(trustState, decoded)?.code === 'NOT_ELIGIBLE'
  // Cut off from its peers, it would take itself for the only server.
  if (hasEnded && trustState.trust?.body.access === 'members') return 'revoked'
  return hasEnded || pool.isContested(pair.key) ? 'invalid' : 'valid'
}
