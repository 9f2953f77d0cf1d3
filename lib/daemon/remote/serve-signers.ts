import { equal } from '../../core/base/bytes.ts'
import type { Closable } from '../../core/base/resource.ts'
import type { RemoteRequest } from '../../core/records/frames/remote.ts'
import { processSelector } from '../../core/trust/delegation.ts'
import { maySend } from '../../core/trust/queries/release-permission.ts'
import type { Deployer } from '../../host/deploy/deployer.ts'
import { readLogTail } from '../../host/deploy/diagnostics/log-tail.ts'
import { readProcessTail } from '../../host/deploy/diagnostics/process-log.ts'
import type { GossipNetwork } from '../../net/gossip/gossip-network.ts'
import type { DaemonContext } from '../context/context.ts'
import { acceptGrant } from '../membership/accept-grant.ts'
import { sharesFailures } from '../status/publish-status.ts'
import { describeRestart } from '../processes/process-status.ts'
import { stopNamed } from '../processes/stop-runs.ts'
import { RemoteService } from './remote-service.ts'

/**
 * Lets signers read the app's output and restart it, as far as the node's policy allows. An enroller
 * can always move the node to another invite, since that key could also revoke it.
 */
export function serveSigners(
  context: DaemonContext,
  gossip: Pick<GossipNetwork, 'remote'>,
  deployer: Pick<Deployer, 'furtherProcesses' | 'folders' | 'settings' | 'hideVariables' | 'mask'>
): Closable {
  const { authority, config, home, identity, log } = context
  const refusalOf = (request: RemoteRequest): string | null => {
    const trust = authority.trustState.trust?.body
    if (trust === undefined || !maySend(trust, request)) return 'its trust does not list this key'
    if (request.action === 'move' || sharesFailures(config.policy, trust)) return null
    return 'its operator can allow that with policy.shareFailures = "on"'
  }
  return new RemoteService({
    ...context,
    network: context.join.network,
    pair: identity.pair,
    channel: config.channel,
    exchange: gossip.remote,
    refusalOf,
    hide: deployer.hideVariables,
    move: async (grant) => await acceptGrant(context, grant),
    read: async (cursor, bytesMax, selector) => {
      const { mask } = deployer
      if (selector === null) return await readLogTail(home, cursor, bytesMax, mask)
      const isWanted = (name: string): boolean => equal(processSelector(name), selector)
      return await readProcessTail({ home, mask, isWanted }, cursor, bytesMax)
    },
    stopRuns: async (name) => await stopNamed(context, deployer, name),
    restart: async () => {
      log('restart-requested', {})
      await deployer.settings.restart()
      return describeRestart(deployer.furtherProcesses.spec)
    }
  })
}
