/**
 * The JSON that the daemon returns for `GET /status` on its control socket, and predicates on it for
 * commands.
 */
import type { Outlook, Problem } from '../../core/problems/problem.ts'
import type { Measurements } from '../../core/records/measurement.ts'
import type { Failure } from '../../host/deploy/diagnostics/failure-store.ts'
import type { MirrorView } from '../../net/feed/mirror/mirror-set.ts'
import type { NoPeersCause } from '../../net/gossip/discovery/no-peers.ts'
import type { TcpPeerFailure } from '../../net/gossip/tcp/tcp-dialler.ts'
import type { StatusView } from '../node/views/views.ts'
import type { DeploymentView } from './deployment.ts'
import type { SlotView } from './invite-slot.ts'
import type { ConfigMistake } from './local-notices.ts'
import type { BehindView } from './newer-release.ts'
import type { SelfUpdateView } from './self-update-view.ts'

export interface NodeStatus extends StatusView {
  /** This node's current problems, worst first. Older daemons omit it. */
  readonly problems?: readonly Problem[]
  /** Whether the rollout goes on by itself. Absent once it has ended, and for older daemons. */
  readonly outlook?: Outlook
  /** The releases that this status mentions, and that `ota-node apply` would refuse. Older daemons omit it. */
  readonly refusedReleases?: readonly string[]
  /** Set while another member's hook delays the release of `rollout` for a planned switch. */
  readonly isSwitchPlanned?: true
  /** Set in a public or open network, whose operators have no keys. */
  readonly isPublic?: true
  /** Set while the configuration has a mistake, and the node keeps its previous settings. */
  readonly configMistake?: ConfigMistake
  /** Null in an open network or without an invite. */
  readonly slot: SlotView | null
  /** The address for `--relay-through`, if this node is a relay. */
  readonly relay?: string | null
  /** `tcp://HOST:PORT#KEY`, if this node accepts peers over TCP. */
  readonly tcp?: string | null
  /** The configured TCP peers that cannot be reached. Older daemons omit it. */
  readonly tcpFailures?: readonly TcpPeerFailure[]
  /** Whether a configured TCP peer is connected. Older daemons omit it. */
  readonly hasTcpPeer?: boolean | undefined
  /** Absent without a DHT, and null until the first attempt to reach it has ended. */
  readonly reachesDht?: boolean | null | undefined
  /** Null while a peer is connected or no cause is known. Older daemons omit it. */
  readonly whyNoPeers?: NoPeersCause | null
  /** Another machine uses this node's key. Older daemons omit it. */
  readonly cloned?: boolean
  /** The configured mirrors, if any. */
  readonly mirrors?: readonly MirrorView[]
  /** Set if the fleet has completed a newer release than the running one. */
  readonly behind?: BehindView | null
  /** The app's isolation, limits and last shadow report. */
  readonly machine?: DeploymentView
  /** Older daemons omit it. */
  readonly failures?: readonly Failure[]
  /** Counters of the running versions. Older daemons omit it. */
  readonly measurements?: Measurements | undefined
  /** Null if self-update is not configured. */
  readonly self?: SelfUpdateView | null
}

/** Whether a first install has been reported as too slow, and is left to finish. */
export function isStartingLate({ running, state, next, quarantine }: StatusView): boolean {
  const hasFailed = quarantine.some(({ release }) => release === next?.release)
  return running === null && state === 'cutover' && hasFailed
}

/** Whether the installed release is in use: a healthy process or service, or the files of a data release. */
export function isServing({ running, state, app, machine }: NodeStatus): boolean {
  if (running === null || state === 'cutover' || state === 'back') return false
  if (machine?.service !== undefined) return machine.service.health === 'well'
  return machine?.data !== undefined || app?.health === 'well'
}

/** The rollout looks stalled while every member waits for its hook. */
export function awaitsPlannedSwitch(view: Omit<NodeStatus, 'slot'>): boolean {
  const { rollout, faults, isSwitchPlanned, worst } = view
  if (rollout === null || rollout.aborted || rollout.failed > 0 || worst === 'PAUSED') return false
  const planned = faults?.plannedSwitch
  const own = planned?.release === rollout.release ? planned.state : null
  if (rollout.phase === 'stalled') return own !== null || isSwitchPlanned === true
  return rollout.phase === 'filling' && (own === 'held' || own === 'due')
}
