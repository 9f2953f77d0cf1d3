/**
 * The stop guard lets a node stop its app only while enough other nodes of its group (cluster) are available.
 * This gives it access to those nodes, the app's health and the limits in each release's `ota.json`.
 */
import { orNull } from '../../core/base/errors.ts'
import type { Deployer } from '../../host/deploy/deployer.ts'
import type { RunnerStatus } from '../../host/deploy/runners/registry.ts'
import { readOtaJson } from '../../host/deploy/spec/runspec.ts'
import type { GossipNetwork } from '../../net/gossip/gossip-network.ts'
import type { DaemonContext } from '../context/context.ts'
import type { GroupPort } from '../node/stop-guard/group-port.ts'

export function createGroupPort(
  { disk, random }: Pick<DaemonContext, 'disk' | 'random'>,
  gossip: Pick<GossipNetwork, 'remote' | 'status'>,
  deployer: Pick<
    Deployer,
    'home' | 'services' | 'settings' | 'hasFailedProbe' | 'passingForMs' | 'hooks' | 'traffic'
  >
): GroupPort {
  return {
    random,
    hook: deployer.hooks,
    exchange: gossip.remote.group,
    async limitOf(release) {
      const { handover } = await readOtaJson(disk, deployer.home.tree(release))
      const { maxUnavailable, groupBy = null, warmMs, observeMs } = handover
      return maxUnavailable === undefined
        ? null
        : { maxUnavailable, groupBy, trialMs: warmMs + observeMs }
    },
    async progressOf(release) {
      const ota = await orNull(() => readOtaJson(disk, deployer.home.tree(release)))
      return (ota?.metrics?.read ?? []).flatMap(({ name, progress }) => (progress ? name : []))
    },
    onProgress: (listener) => void (deployer.traffic.onProgress = listener),
    hasFailedProbe() {
      const { service }: RunnerStatus = deployer.services.status()
      return deployer.hasFailedProbe || service?.health === 'bad'
    },
    passingForMs: () => deployer.passingForMs,
    onBlocked: (reason) => deployer.settings.refuseRestart(reason),
    hasCrashed(key) {
      const { turn, lostQuorum } = gossip.status.table.reportOf(key)?.faults ?? {}
      return turn?.step === 'crashed' || lostQuorum !== undefined
    },
    isOutdated: (key) => gossip.status.table.reportOf(key)?.kind === 'library'
  }
}
