import { equal } from '../../core/base/bytes.ts'
import type { Code } from '../../core/base/error-codes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import { SECOND } from '../../core/base/units.ts'
import { planRules } from '../../core/evidence/modes.ts'
import { unresolvedMs } from '../../core/problems/outlook-waits.ts'
import { analysisCodes } from '../../core/records/status-report.ts'
import { isFailedTest } from '../../core/records/status-reason.ts'
import {
  countedNodes,
  crashedMembers,
  undecidedMembers,
  type ObservedRollout
} from '../fleet/rollout-state.ts'
import type { ChannelStatus } from '../fleet/rollout-observer.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { compareOrder } from '../../core/trust/state/release-order.ts'
import { toShortZ32, toZ32 } from '../../core/trust/z32.ts'
import { lackingNodes, type LackingNode } from './lacking-nodes.ts'
import { releaseName } from './select.ts'
import { firstInstallProvenMs } from '../../core/rollout/reporting/fault-attribution.ts'
import { remedy } from '../../core/problems/problem.ts'
import { isCheckedRollback } from '../../core/records/authority/pace-extension.ts'
import type { NodeRow } from '../fleet/types.ts'

/**
 * How a rollout ended. `failed` is a release on nodes that have nothing to roll back to, or one that
 * all have left after its completion. `announced` is one of level `notify`, which nodes do not install. A `stalled` one may go on.
 */
export type RolloutResult =
  | 'completed'
  | 'announced'
  | 'halted'
  | 'aborted'
  | 'replaced'
  | 'failed'
  | 'rejected'
  | 'stalled'

const resultCodes = {
  completed: null,
  announced: null,
  halted: 'HALTED',
  aborted: 'HALTED',
  replaced: 'HALTED',
  failed: 'HEALTH_FAILED',
  rejected: 'VOTE_NOT_MET'
} as const

/** Longer than one round of polls, so that a stall never rests on outdated reports. */
const stallConfirmMs = 12 * SECOND

export interface RolloutVerdict {
  readonly result: RolloutResult
  /** Null for a success. */
  readonly code: Code | null
  /** The result in a few words, with the reason for a stall. Safe for a terminal. */
  readonly message: string
  /** The result and its reason in a sentence. It quotes nodes, so escape it for a terminal. */
  readonly summary: string
  /** After a success, the known nodes that serve neither the release nor a later one. */
  readonly lacking: readonly LackingNode[]
}

type Status = Pick<
  ChannelStatus,
  | 'release'
  | 'state'
  | 'stateAgeMs'
  | 'summary'
  | 'nodeRows'
  | 'approvals'
  | 'attested'
  | 'attestNeed'
> &
  Partial<Pick<ChannelStatus, 'releases' | 'unresolved' | 'view'>>

/**
 * Returns null while the release is queued or rolling out. `status` describes its channel, and
 * `outcome` is the fleet's verdict on the release itself.
 */
export function rolloutVerdict(
  release: KnownRelease,
  status: Status | undefined,
  outcome: ObservedRollout['outcome']
): RolloutVerdict | null {
  if (status === undefined) return verdictWithoutChannel(release)
  const result = rolloutResult(release, status, outcome)
  const broken = result === null || result === 'stalled' ? brokenRollback(release, status) : null
  if (broken !== null) return broken
  if (result === null || (result === 'completed' && isUndecided(release, status)))
    return unresolvedVerdict(release, status, 'whileWaiting')
  const brief = `release ${releaseName(release)} ${result === 'failed' ? describeFailure(status, outcome) : `was ${result}`}`
  const isShown = equal(status.release.id, release.id)
  const summary = isShown && result !== 'announced' ? status.summary : brief
  const isSuccess = result === 'completed' || result === 'announced'
  const lacking = isSuccess ? findLacking(release, status) : []
  if (result !== 'stalled')
    return { result, code: resultCodes[result], message: brief, summary, lacking }
  return { result, code: stallCode(status), message: escapeText(summary), summary, lacking }
}

function describeFailure(status: Status, outcome: ObservedRollout['outcome']): string {
  const crashed = crashedMembers(status.nodeRows, toZ32(status.release.id))
  if (crashed !== undefined) return `is installed, but has crashed on ${crashed} members at once`
  if (!isFirstInstall(status) && outcome === 'completed')
    return 'failed after its rollout had completed, and no node runs it now'
  const failsTest = status.nodeRows.some(({ reason }) => isFailedTest(reason?.findingKind))
  return failsTest && isFirstInstall(status)
    ? 'is installed, but fails verify.run'
    : 'failed to install'
}

/** A rollback that a node's finding blocks goes no further by itself. */
function brokenRollback({ id, body }: KnownRelease, status: Status): RolloutVerdict | null {
  const rejected = body.fixes ?? body.supersedes
  const isBlocked =
    status.state === 'hold' ? status.stateAgeMs >= stallConfirmMs : status.state === 'stalled'
  if (!isCheckedRollback(body.policy) || rejected === null || !isBlocked) return null
  const node = countedNodes(status.nodeRows).find(
    ({ release, faults }) => release === toZ32(id) && faults?.finding?.state === 'regressed'
  )
  if (node === undefined) return null
  const ways = [
    remedy('To go forward again', {
      kind: 'go-forward',
      channel: body.channel,
      release: toZ32(rejected)
    }),
    remedy('To roll the other nodes back all the same', { kind: 'widen-all', release: toZ32(id) })
  ].map(({ purpose, command }) => `${purpose}, run: ${command}`)
  const summary = `the rollback to ${releaseName({ id, body })} goes no further, because it fails on ${node.name}: ${node.faults?.finding?.text}`
  const message = [escapeText(summary), ...ways].join('\n  ')
  return { result: 'stalled', code: 'STALLED', message, summary, lacking: [] }
}

/** A first install has no old version to compare it with, and is judged by `isUnproven`. */
function isUndecided({ id, body }: KnownRelease, status: Status): boolean {
  const members = undecidedMembers(status.nodeRows, toZ32(id), isCheckedRollback(body.policy))
  return !isFirstInstall(status) && members.length > 0
}

/** After a raised epoch, a channel's only release replaces another, and has canaries. */
function isFirstInstall({ releases, view }: Status): boolean {
  return releases?.length === 1 && (view?.canaries ?? 0) === 0
}

/** The channel has no release left that nodes accept, so none can have replaced this one. */
function verdictWithoutChannel(release: KnownRelease): RolloutVerdict {
  const summary = `nodes no longer accept release ${releaseName(release)}: its signers have changed, the epoch was raised, or its channel was retired`
  return { result: 'stalled', code: 'HALTED', message: summary, summary, lacking: [] }
}

function unresolvedVerdict(
  release: KnownRelease,
  status: Status | undefined,
  when: keyof typeof unresolvedMs
): RolloutVerdict | null {
  if (status?.unresolved === undefined || !equal(status.release.id, release.id)) return null
  const { failureMs, questionMs } = status.unresolved
  const hasFailure = failureMs >= unresolvedMs[when]
  // Except in a hotfix, some questions end by themselves after a quarter of an hour.
  const slack = when === 'atTimeout' || planRules(release.body.policy).isHotfix ? 1 : 2
  if (!hasFailure && questionMs < slack * unresolvedMs[when]) return null
  const advice = hasFailure
    ? `It has not passed, but an outage would look the same, so the nodes keep trying. For their state, run: ota-publish nodes. If the release is at fault, run: ota-publish abort ${toShortZ32(release.id)}`
    : 'The finding has not been answered.'
  const summary = `${status.summary} ${advice}`
  return { result: 'stalled', code: 'STALLED', message: escapeText(summary), summary, lacking: [] }
}

/** The verdict for a caller whose time has run out. */
export function lastVerdict(
  release: KnownRelease,
  status: Status | undefined,
  outcome: ObservedRollout['outcome']
): RolloutVerdict | null {
  const verdict = rolloutVerdict(release, status, outcome)
  return verdict?.result === 'completed' ? verdict : unresolvedVerdict(release, status, 'atTimeout')
}

/**
 * A success, judged again from newer reports. It stands unless they show another result. Null if they
 * show a member that has yet to decide.
 */
export function repeatVerdict(
  first: RolloutVerdict,
  release: KnownRelease,
  status: Status | undefined,
  outcome: ObservedRollout['outcome']
): RolloutVerdict | null {
  const verdict = rolloutVerdict(release, status, outcome)
  if (verdict === null && status !== undefined && isUndecided(release, status)) return null
  return verdict ?? { ...first, lacking: status ? findLacking(release, status) : first.lacking }
}

function findLacking(release: KnownRelease, status: Status): readonly LackingNode[] {
  const { releases = [], nodeRows } = status
  const later = releases.filter(({ body }) => compareOrder(body, release.body) > 0)
  return lackingNodes(
    nodeRows,
    [release, ...later].map(({ id }) => toZ32(id))
  )
}

/** The error for a verdict that is no success. */
export function verdictError({ code, message, result, summary }: RolloutVerdict): OtaError {
  return new OtaError(code ?? 'INTERNAL', message, { facts: { result, summary } })
}

export function timeoutMessage(release: KnownRelease): string {
  return `release ${releaseName(release)} is published, but its rollout has not ended`
}

function rolloutResult(
  release: KnownRelease,
  status: Status,
  outcome: ObservedRollout['outcome']
): RolloutResult | null {
  const { state } = status
  if (outcome === 'aborted') return outcome
  if (!equal(status.release.id, release.id)) {
    const order = compareOrder(status.release.body, release.body)
    if (order < 0) return null
    // Nodes may have finished it before they heard of another release with its number.
    if (order === 0) return outcome
    return outcome ?? (state === 'unknown' ? null : 'replaced')
  }
  if (state === 'completed' && isFirstInstall(status) && isUnproven(status)) return null
  if (state === 'completed' || state === 'halted' || state === 'failed' || state === 'rejected')
    return state
  if (state === 'ended') return 'replaced'
  const target = toZ32(release.id)
  const nodes = countedNodes(status.nodeRows).filter((node) => node.target === target)
  if (release.body.policy.mode.level === 'notify') return nodes.length > 0 ? 'announced' : null
  // The others may run a first release, but it has not reached every node.
  if (state === 'installing' && nodes.some((node) => node.state === 'failed')) return 'failed'
  return state === 'stalled' && status.stateAgeMs >= stallConfirmMs ? state : null
}

/** A first release has no rollout, so it succeeds once it has worked on a node for a while. */
function isUnproven({ nodeRows, stateAgeMs }: Status): boolean {
  const online = countedNodes(nodeRows).filter(({ state }) => state !== 'offline')
  const isWatched = ({ state, faults }: NodeRow): boolean =>
    state === 'trial' &&
    (stateAgeMs < firstInstallProvenMs ||
      faults?.app !== undefined ||
      faults?.processes?.some((fault) => fault.state === 'unstable') === true)
  if (online.length > 0 && online.every(isWatched)) return true
  return online.some(({ reason }) => reason?.code === analysisCodes.verifying)
}

function stallCode(status: Status | undefined): Code {
  if (status === undefined) return 'STALLED'
  const { approvals, attested, attestNeed } = status
  if (attested.some(({ conflicts }) => conflicts.length > 0)) return 'ATTEST_CONFLICT'
  if (attested.some(({ organisations }) => organisations.length < attestNeed))
    return 'ATTEST_QUORUM_NOT_MET'
  return approvals.endorsement?.given === false ? 'NOT_ENDORSED' : 'STALLED'
}
