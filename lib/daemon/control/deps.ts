import type { Authority } from '../../core/authority/authority.ts'
import type { Clock } from '../../core/base/ports.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import type { MirrorSet } from '../../net/feed/mirror/mirror-set.ts'
import type { ReleaseStore } from '../../net/feed/release-store.ts'
import type { GossipNetwork } from '../../net/gossip/gossip-network.ts'
import type { TrafficPort } from '../../core/records/measurement.ts'
import type { Identity } from '../../net/replica/identity.ts'
import type { DeploymentReleases, DeploymentView } from '../status/deployment.ts'
import type { ParamsChange } from '../status/app-params.ts'
import type { ConfigMistake } from '../status/local-notices.ts'
import type { ReleaseDetails } from '../status/release-details.ts'
import type { Kill } from '../../host/launcher/logs.ts'
import type { SelfUpdateView } from '../status/self-update-view.ts'

/** The dependencies of the control socket handlers, apart from the `Node`. */
export interface ControlDeps {
  readonly clock: Clock
  readonly identity: Pick<Identity, 'pair' | 'membership'>
  readonly authority: Pick<Authority, 'trustState' | 'height'>
  readonly pool: Pool
  readonly inviteFiles?: () => Promise<readonly string[]>
  readonly store: Pick<ReleaseStore, 'feeds'>
  readonly gossip: Pick<
    GossipNetwork,
    'peers' | 'search' | 'searchStep' | 'behind' | 'relayAddress'
  > & {
    readonly tcpAddress?: GossipNetwork['tcpAddress']
    readonly tcpFailures?: GossipNetwork['tcpFailures']
    readonly hasTcpPeer?: GossipNetwork['hasTcpPeer']
    readonly reachesDht?: () => boolean | null | undefined
    readonly names?: Pick<GossipNetwork['names'], 'list'>
    readonly whyNoPeers?: GossipNetwork['whyNoPeers']
    readonly status?: { readonly hasClone: boolean }
  }
  readonly mirrors: Pick<MirrorSet, 'views'>
  readonly traffic?: Pick<TrafficPort, 'read'>
  /** Reports the app's isolation, limits, shadow result and failures. */
  readonly machine: (names: DeploymentReleases) => Promise<DeploymentView>
  /** Hands over to a fresh process, and rejects if that fails. Resolves with what was restarted. */
  readonly restart?: () => Promise<string | null>
  /** Ends the runs of a scheduled process. Resolves with a message. */
  readonly stopRuns?: (name: string) => Promise<string>
  /** Stops launcher and daemon. With `keep`, leaves the app running and returns its pid. */
  readonly quit: (options: { readonly keep: boolean }) => Promise<number | null>
  /** Compares a release's parameters with those of the running release. */
  readonly params: (release: string | null, running: string | null) => Promise<ParamsChange | null>
  /** Describes a release, and what has changed `since` another. */
  readonly details?: (release: string, since: string | null) => Promise<ReleaseDetails | null>
  readonly configMistake?: (() => Promise<ConfigMistake | null>) | undefined
  readonly configWarnings?: (() => Promise<readonly string[]>) | undefined
  /** Whether one of the operator's hooks is running. */
  readonly isHookRunning?: () => boolean
  /** The processes that the launcher had to kill, oldest first. */
  readonly kills?: () => readonly Kill[]
  /** Whether the operator has set `[app] args`, which a failed first install has too. */
  readonly hasOwnArguments?: boolean
  /** The operator's `stopTimeout`. */
  readonly stopTimeoutMs?: number | undefined
  /** The self-update status, or null if self-update is not configured. */
  readonly self: () => Promise<SelfUpdateView | null>
}
