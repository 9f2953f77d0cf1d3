import { networkRules } from '../../core/evidence/modes.ts'
import type { Deployer } from '../../host/deploy/deployer.ts'
import type { GossipNetwork } from '../../net/gossip/gossip-network.ts'
import type { DaemonContext } from '../context/context.ts'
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
  { config, identity, pool }: DaemonContext,
  gossip: GossipNetwork
): void {
  coordinator.connect({
    key: identity.pair.key,
    isVisible: config.policy.status !== 'off',
    servers: () =>
      gossip.status.table
        .list()
        .filter(({ report }) => report.processes !== undefined && report.channel === config.channel)
        .filter(({ key }) => !networkRules(pool).knowsMembers || pool.memberOf(key) !== null),
    hasPeers: () => gossip.peers().length > 0,
    poll: () => gossip.status.poll(),
    refresh: () => gossip.status.refresh()
  })
}
