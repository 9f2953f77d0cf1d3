/**
 * The input of the list of problems that `status` and the dashboard show: what each node reports, and the
 * state of each channel's releases, with predicates on both. A node's `target` is the release that it should
 * run, and its `faults` are what it finds wrong with itself. Ids are z32 strings.
 */
import { SECOND } from '../base/units.ts'
import { planRules } from '../evidence/modes.ts'
import type { NodeFaults } from '../records/node-faults.ts'
import type { Observation } from '../records/observation.ts'
import type { StatusReason } from '../records/status-reason.ts'
import { convertedSchema } from '../trust/queries/conversions.ts'
import { refusals, widenedTo } from '../trust/queries/release-permission.ts'
import { admittedReleases } from '../trust/state/release-order.ts'
import { toZ32 } from '../trust/z32.ts'
import type { TrustState } from '../trust/state/trust-state.ts'
import { isRollbackRelease } from '../rollout/plan/rollback-release.ts'
import type { ProcessChecks } from '../records/process-checks.ts'
import type { NodeGroup } from '../records/node-pace.ts'
import type { Verdict } from '../variables/verdict.ts'

/** How long a node may take to start its app or to catch up, before that is a problem. */
export const graceMs = 90 * SECOND

type Requests = { readonly requests: number; readonly errors: number }

/** A node's current report. The fields are those of a row of `ota-publish nodes`. */
export interface NodeFacts {
  readonly key: string
  readonly name: string
  readonly kind: 'daemon' | 'library' | null
  readonly release: string | null
  readonly target: string | null
  readonly state: string
  readonly reason: StatusReason | null
  readonly rates: {
    readonly release: string
    readonly old: Requests
    readonly new: Requests
  } | null
  readonly rollout: { readonly release: string } | null
  /** Absent if the node has none, or is too old to report them. */
  readonly faults?: NodeFaults
  readonly group?: NodeGroup
  readonly checks?: readonly ProcessChecks[]
  readonly withholdsFailures?: true
  /** The age of the report, which adds to the times in `observation`. */
  readonly ageMs?: number
  readonly observation?: Observation | undefined
  readonly variables?: NodeVariables
}

/** Whether the node blames its target, and neither its own machine nor an outage. */
export function blamesTarget({
  state,
  reason,
  faults
}: Pick<NodeFacts, 'state' | 'reason' | 'faults'>): boolean {
  return state === 'failed' && reason?.kind !== 'host-fault' && !faults?.diagnosis?.isUnblamed
}

/** Whether the node's app is down or fails more requests than usual, and nothing says that this is over. */
export function isFailing(node: NodeFacts): boolean {
  const { state, faults } = node
  if (mayBeOver(node)) return false
  return state === 'down' || state === 'unhealthy' || faults?.errors !== undefined
}

export function isUpgrading({ state }: NodeFacts): boolean {
  return state === 'downloading' || state === 'upgrading'
}

/** Whether the node keeps a release that its analysis has found fault with, and asks the signers. */
export function asksAbout(node: NodeFacts, release: string): boolean {
  const isLeaving = node.state === 'rolling-back'
  return node.release === release && !isLeaving && node.faults?.finding?.state === 'question'
}

/** Whether the node has given the release up, because it lost all peers with it twice. */
export function wasCutOffBy({ state, reason, target }: NodeFacts, release: string): boolean {
  return state === 'failed' && reason?.code === 'NO_PEERS' && target === release
}

/** Whether the node has left the release, or cannot run it, without having blamed it. */
export function awaitsAttempt(node: NodeFacts, release: string): boolean {
  const { regression, unexplained, outage, diagnosis, command, app } = node.faults ?? {}
  if (unexplained?.release === release || outage?.release === release) return true
  if (node.release !== release && diagnosis?.shared?.release === release)
    return diagnosis.shared.awaitsVerdict
  if (regression !== undefined && (node.rollout?.release ?? node.target) === release)
    return regression.state !== 'measuring'
  if (node.target !== release || blamesTarget(node)) return false
  const isDown = node.release === release && app !== undefined
  return node.state === 'failed' || isDown || command?.release === release
}

interface ReleaseFacts {
  readonly release: string
  readonly label: string
  readonly issuedMs?: number
  /** Whether a selector limits it to some nodes. */
  readonly hasSelector: boolean
  /** The stages of its plan; 0 if it goes node by node. */
  readonly stages?: number
  /** The last stage that needs an approval; 0 if none does. */
  readonly approvedStage?: number
  readonly isAborted?: boolean
  readonly isPaused?: boolean
  readonly isWidened?: boolean
  /** It converts the data one way, so that its nodes cannot go back. */
  readonly isConversion?: true
  /** For a rollback, the release that it rejects. */
  readonly rollsBack?: string | undefined
}

/** Newest first. */
export function releaseFacts(trustState: TrustState, channel: string): readonly ReleaseFacts[] {
  return admittedReleases(trustState, channel).map((known) => {
    const { id, body } = known
    const rejected = isRollbackRelease(trustState, known) ? (body.fixes ?? body.supersedes) : null
    const { aborted, paused } = refusals(trustState, id)
    return {
      release: toZ32(id),
      label: body.label,
      issuedMs: body.head.issuedMs,
      hasSelector: body.policy.targeting.selector !== '',
      stages: planRules(body.policy).hasStages ? body.policy.plan.stages.length : 0,
      approvedStage: body.policy.plan.stages.findLastIndex(({ approve }) => approve > 0) + 1,
      isAborted: aborted.length > 0,
      isPaused: paused.length > 0,
      isWidened: widenedTo(trustState, id) !== null,
      ...(convertedSchema(trustState, body) !== null && { isConversion: true as const }),
      ...(rejected && { rollsBack: toZ32(rejected) })
    }
  })
}

/** A change of the channel's variables. */
export interface ChangeFacts {
  /** The first eight bytes of its id, in hex. */
  readonly ref: string
  readonly names: readonly string[]
  /** When it was signed, and the time since. */
  readonly issuedMs: number
  readonly ageMs: number
  readonly verdict: Verdict | null
}

/** A node's report on the channel's variables: their state, and the newest changes its app worked with. */
export type NodeVariables = { readonly state: string; readonly changes: readonly string[] }

export interface ChannelFacts {
  readonly channel: string
  readonly nowMs?: number | undefined
  /** Newest first. */
  readonly releases: readonly ReleaseFacts[]
  /** The open rollout, or else the newest. */
  readonly rollout: {
    readonly release: string
    readonly outcome: 'aborted' | 'halted' | 'completed' | 'rejected' | null
    readonly stage?: number
    /** The nodes that have passed the release. */
    readonly passes?: number
    /** Whether every node's turn has come, so that nothing is left to widen. */
    readonly admitsEveryNode?: boolean
    /** The keys of the canaries that have failed once and get another attempt. */
    readonly retrying: ReadonlySet<string>
  } | null
  /** `forMs` is infinite unless the caller saw the release enter service. */
  readonly inService: { readonly release: string; readonly forMs: number } | null
  /** The changes of its variables, oldest first. */
  readonly changes?: readonly ChangeFacts[]
  /** The nodes that are online. */
  readonly nodes: readonly NodeFacts[]
  /** False in an open network, where no node can be revoked. */
  readonly knowsMembers?: boolean
  /** By short key, also of nodes that are offline. */
  readonly names?: ReadonlyMap<string, string>
}

/** Empty for a release that is not known. */
export function factsOf({ releases }: ChannelFacts, release: string | null | undefined) {
  const none: Partial<ReleaseFacts> = {}
  return releases.find((one) => one.release === release) ?? none
}

/** Undefined unless `release` is that of the channel's rollout, and null while that is open. */
export function outcomeOf({ rollout }: ChannelFacts, release: string | null) {
  return rollout?.release === release ? rollout.outcome : undefined
}

/** During a rollback, a node's `release` is already the previous one, while its target still serves. */
export function servingRelease({ state, release, target }: NodeFacts): string | null {
  return state === 'rolling-back' ? (target ?? release) : release
}

/** Whether the rollout has been halted, or some node holds the release responsible for its failure. */
export function isBlamedOn(channel: ChannelFacts, release: string): boolean {
  if (outcomeOf(channel, release) === 'halted') return true
  return channel.nodes.some((node) => node.target === release && blamesTarget(node))
}

export interface TrustFacts {
  readonly version: number
  /** Negative once it has expired. */
  readonly leftMs: number
}

export function trustFacts({ trust }: TrustState, nowMs: number): TrustFacts | undefined {
  return trust === null
    ? undefined
    : { version: trust.body.version, leftMs: trust.body.expiresMs - nowMs }
}

export interface FleetFacts {
  readonly channels: readonly ChannelFacts[]
  /** Absent if its expiry is reported elsewhere. */
  readonly trust?: TrustFacts | undefined
  /** Whether a node lists its own problems. The remedies then name commands to run on that node. */
  readonly isLocal?: boolean
}

interface WithFaults {
  readonly faults?: NodeFaults | undefined
  readonly observation?: Observation | undefined
}

/** Whether the node's app works now, whatever its other faults say of the last minutes. */
export function worksAgain({ faults }: WithFaults): boolean {
  return faults?.diagnosis?.worksAgain === true
}

/** Whether the node's faults are about the past, or may be. */
export function mayBeOver(node: WithFaults): boolean {
  const { result } = node.observation ?? {}
  // Successful requests show at once that an outage is over. The check of the app's error output needs up
  // to two minutes more to show it.
  const haveRequestsRecovered = node.faults?.errors !== undefined && result === 'works'
  return worksAgain(node) || haveRequestsRecovered || result === 'unconfirmed'
}

/** Whether the app works again after a failed rollback from a release that the node does not blame. */
export function hasRecovered(node: WithFaults): boolean {
  // Requests succeed long before the analysis has compared the app again.
  const works = worksAgain(node) || node.observation?.result === 'works'
  return works && node.faults?.diagnosis?.isUnblamed === true
}

export const recoveredText = 'the app works again after an attempt to roll back'
