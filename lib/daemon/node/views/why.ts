import { equal, toHex, type Bytes } from '../../../core/base/bytes.ts'
import { orNull } from '../../../core/base/errors.ts'
import { PPM, SECOND } from '../../../core/base/units.ts'
import { analysisRows } from '../../../core/blame/analysis-rows.ts'
import { attemptRows } from '../../../core/blame/attempts.ts'
import { worseReadingRows } from '../../../core/rollout/analysis/checks/declared/observe.ts'
import { turnRows } from '../../../core/blame/turn-rows.ts'
import { cutOffRows } from '../../../core/rollout/analysis/checks/cut-off.ts'
import { describeGround } from '../../../core/grounds/switch-rule.ts'
import { drawPosition } from '../../../core/evidence/draws.ts'
import { reasonCode, describeFailureReason } from '../../../core/cutover/failure-reasons.ts'
import { describePlannedSwitch } from '../../../core/cutover/guard/wait-text.ts'
import type { Op } from '../../../core/cutover/state.ts'
import {
  runAuthorityChecks,
  type AuthorityCheckId
} from '../../../core/rollout/approval/authority-checks.ts'
import { releaseAuthorization } from '../../../core/rollout/state/release-facts.ts'
import { checkUpgradePath } from '../../../core/rollout/eligibility/version-step.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { releaseSeed } from '../../../core/trust/state/release-draw.ts'
import type { KnownRelease } from '../../../core/trust/state/known-statement.ts'
import { compareToInstalled } from '../../../core/trust/state/release-order.ts'
import { findStoredRelease } from '../../../core/trust/state/derive-state.ts'
import { fromZ32, toZ32 } from '../../../core/trust/z32.ts'
import { mayRequestRetry } from '../../../core/cutover/quarantine.ts'
import { drawProof } from '../../../core/trust/queries/draw-proof.ts'
import { queuedView, queueText } from './queued-release.ts'
import { isApplyRefused } from './apply-refusal.ts'
import { isAboutToHalt, isNotifyOnly, type NodeSnapshot } from './snapshot.ts'
import type { ConditionView, FetchView, PositionView, WhyView } from './views.ts'
import { artifactsFor } from '../../../core/records/authority/platforms.ts'
import { includesId } from '../../../core/rollout/state/input.ts'

/**
 * Builds the result of `ota-node why`, by default for the next release. For any other release, only
 * conditions independent of rollout progress are listed.
 */
export function explainRelease(snapshot: NodeSnapshot, requested: Bytes | null): WhyView {
  const { decision, state } = snapshot
  const { trustState } = snapshot.authorityInput
  const id = requested ?? decision?.about ?? null
  if (decision === null || id === null) return explainNoUpgrade(trustState, decision)
  const release = toZ32(id)
  const known = findStoredRelease(trustState, id)
  const label = known?.body.label ?? ''
  const isNext = decision.about !== null && equal(decision.about, id)
  const evaluated = isNext ? decision.conditions : staticConditions(snapshot, known)
  const detailed = withQuarantineDetails(
    snapshot,
    release,
    withEarlierFailure(snapshot, release, evaluated)
  )
  const conditions = withDownload(snapshot, release, withBlockReason(snapshot, release, detailed))
  const first = conditions.find(({ ok }) => ok === false) ?? null
  const isRunning = state.pointer?.release === release
  const status = isRunning ? 'running' : first === null ? 'ready' : 'waiting'
  const stopWait = conditions.find((one) => one.id === 'group' && one.ok === false)
  // After its checks, the upgrade can only be waiting for the stop guard.
  const isChecked = state.op?.state === 'checked' || state.op?.turn === 'upgrade'
  const { plannedSwitch } = snapshot
  const planned = plannedSwitch?.release === release ? describePlannedSwitch(plannedSwitch) : null
  const progress = planned ?? (isChecked ? stopWait?.text : null) ?? progressText(snapshot, release)
  const queued = requested === null ? queuedView(snapshot) : null
  const reason = isRunning ? runningText(label, conditions) : (progress ?? first?.text ?? label)
  const mayRetry = mayRequestRetry(state, release)
  const isRefused =
    isAboutToHalt(snapshot, id) ||
    isApplyRefused(conditions, {
      mayRetry,
      isNotifyOnly: isNotifyOnly(snapshot, id)
    })
  return {
    release,
    label,
    state: status,
    sentence: `${status}: ${reason}`,
    first: first?.id ?? null,
    conditions,
    place: known === null ? null : positionView(snapshot, known),
    nextAtMs: isNext ? decision.untilMs : null,
    ...(queued !== null && queued.release !== release && { queued }),
    ...(snapshot.analysis?.release === release && { analysis: snapshot.analysis }),
    ...decisionView(snapshot, release),
    ...groundView(snapshot, release, isNext && first === null),
    ...(status === 'waiting' && hintFor(snapshot, first, { release, isRefused })),
    ...(status === 'waiting' && isRefused && { isApplyRefused: true })
  }
}

/** While the cutover handles a failure, its decision is more recent than that of the analysis. */
function decisionView(
  { state, analysis }: NodeSnapshot,
  release: string
): Pick<WhyView, 'decision'> {
  // The cutover's decision describes a failure in progress, so it is omitted once the release works again.
  const isOver = state.failure === null && state.pointer?.release === release
  const { lastDecision: last } = state
  const own = last?.release === release && !isOver ? last.row : undefined
  const name = analysis?.release === release ? analysis.decidedBy : undefined
  const rows = [...analysisRows, ...worseReadingRows, ...turnRows, ...attemptRows, ...cutOffRows]
  const measured = rows.find((row) => row.name === name)
  const row = state.failure === null ? (measured ?? own) : (own ?? measured)
  return row === undefined ? {} : { decision: { row: row.name, text: row.explanation } }
}

function groundView(
  { state: { op, pointer }, persisted: { switched }, decision }: NodeSnapshot,
  release: string,
  isReady: boolean
): Pick<WhyView, 'ground'> {
  const begun = op?.release === release && op.state !== 'back' && op.state !== 'stuck'
  const name =
    pointer?.release === release
      ? switched?.release === release && switched.ground
      : (begun && op.ground) || (isReady && decision?.ground)
  return name ? { ground: { name, text: describeGround(name) } } : {}
}

function hintFor(
  { gossip, decision, shortfalls, analysis }: NodeSnapshot,
  first: ConditionView | null,
  { release, isRefused }: { readonly release: string; readonly isRefused: boolean }
): Pick<WhyView, 'hint'> {
  // On a full disk another attempt fails at once, and the node makes it by itself when there is space.
  if (first?.id === 'quarantine' && !isRefused && !shortfalls.has(release))
    return { hint: `to try the release again, run: ota-node apply ${release.slice(0, 8)}` }
  if (first?.code === 'TRUST_UNSETTLED') return { hint: checkpointHint }
  // A release that has gone back waits for the test of the old version, which `apply --now` would end.
  if (analysis?.release === release) return {}
  // A node without peers may wait for its turn forever.
  const isStuck = gossip.peers().length === 0 && first !== null && turnConditions.includes(first.id)
  if (isStuck) return { hint: applyHint }
  const lacksMembers = decision?.view.small === true && decision.view.members === 0
  return lacksMembers && first?.id === 'place' && !isRefused ? { hint: firstHint } : {}
}

const turnConditions = ['queue', 'place', 'shadow', 'gate', 'jitter']
const applyHint = 'no peers are connected; if none are expected, install with: ota-node apply --now'

const firstHint = 'to install it without waiting for a member, run: ota-node apply --now'

const checkpointHint =
  'pass the full join string, NETWORK@N:ID, to run --network; it needs only one source'

/** Descriptions of the op states after `waiting`. */
const PROGRESS_TEXT: Readonly<Partial<Record<string, string>>> = {
  snapshot: 'testing the migration on a copy of the state',
  migrated: 'testing it in a shadow alongside the running version',
  shadow: 'testing it in a shadow alongside the running version',
  checked: 'it passed its pre-install check',
  cutover: 'it is taking over'
}

function progressText({ state: { op } }: NodeSnapshot, release: string): string | null {
  return op?.release === release ? (PROGRESS_TEXT[op.state] ?? null) : null
}

/** A release that has been tried here or stopped is no longer staged, but may have been downloaded. */
function withEarlierFailure(
  { state: { op, quarantine } }: NodeSnapshot,
  release: string,
  conditions: readonly ConditionView[]
): readonly ConditionView[] {
  const hasFailed = quarantine.some((entry) => entry.release === release && entry.why !== 'fleet')
  const isGoingBack = op?.release === release && (op.state === 'back' || op.state === 'stuck')
  const isStopped = conditions.some(({ id, ok }) => id === 'abort' && ok === false)
  if (!isGoingBack && (op !== null || !(hasFailed || isStopped))) return conditions
  const unprepared = isStopped
    ? 'not prepared, since the release is halted or aborted'
    : 'not prepared again since its last attempt here'
  const text = isGoingBack ? 'the previous version does not work yet' : unprepared
  return conditions.map((one) =>
    one.id === 'ready' && one.ok === false ? { id: one.id, ok: false, text } : one
  )
}

/** Adds an unmet `ready` condition while the release is being downloaded. */
function withDownload(
  { state: { op }, download }: NodeSnapshot,
  release: string,
  conditions: readonly ConditionView[]
): readonly ConditionView[] {
  if (op?.release !== release || op.state !== 'admitted') return conditions
  const attempts = op.tries === 1 ? 'once' : `${op.tries} times`
  const { progress, failure } = download
  const text =
    op.tries === 0 || progress !== null
      ? `downloading${percentText(progress)}`
      : `${failureText(failure)}: tried ${attempts}, retrying soon`
  const notReady = { id: 'ready', ok: false, text } as const
  return [...conditions.filter(({ id }) => id !== 'ready'), notReady]
}

function failureText(failure: NodeSnapshot['download']['failure']): string {
  if (failure === null) return 'the download failed'
  const { code, message } = failure
  if (code === 'NO_PEERS' || code === 'TIMEOUT') return 'no reachable peer has the release'
  return `the download failed (${code}: ${message})`
}

function percentText(download: FetchView | null): string {
  if (download === null || download.bytesNeeded === 0) return ''
  return `, ${Math.floor((100 * download.bytes) / download.bytesNeeded)} % complete`
}

/** Adds the error code or the disk space shortfall to the quarantine condition. */
function withQuarantineDetails(
  { shortfalls, state }: NodeSnapshot,
  release: string,
  conditions: readonly ConditionView[]
): readonly ConditionView[] {
  const shortfall = shortfalls.get(release)
  const spaceText = shortfall && `${shortfall}: the upgrade resumes when space is freed`
  const entries = state.quarantine.filter((item) => item.active && item.release === release)
  return conditions.map((item) => {
    if (item.id !== 'quarantine') return item
    const found = entries.find(({ why }) => why === item.fault)
    return { ...item, text: spaceText ?? (found === undefined ? item.text : quarantineText(found)) }
  })
}

/** Explains a release that is blocked by a missing required check or by its downtime. */
function withBlockReason(
  { state: { op } }: NodeSnapshot,
  release: string,
  conditions: readonly ConditionView[]
): readonly ConditionView[] {
  if (op?.release !== release || op.state !== 'waiting') return conditions
  if (op.reason === 'pause') return withDowntimeBlock(op, conditions)
  if (op.reason !== 'unavailable') return conditions
  const missing = [
    op.shadow === 'require' && op.verdicts?.shadow !== 'pass' ? 'a shadow' : null,
    op.egress === 'require' && op.verdicts?.egress !== 'pass' ? 'a network check' : null
  ].filter((item) => item !== null)
  const checks = missing.length === 0 ? 'a pre-install check' : missing.join(' and ')
  const text = `${checks} is required, but was skipped or inconclusive: see ota-node doctor`
  return conditions.map((item) =>
    item.id === 'shadow' ? { id: item.id, ok: false, text, code: 'NOT_ELIGIBLE' } : item
  )
}

/** Explains that the expected downtime exceeds the release's limit. */
function withDowntimeBlock(
  { pauseMs, maxPauseMs }: Pick<Op, 'pauseMs' | 'maxPauseMs'>,
  conditions: readonly ConditionView[]
): readonly ConditionView[] {
  const [expected, limit] = [pauseMs, maxPauseMs ?? 0].map((ms) => `${(ms / SECOND).toFixed(1)} s`)
  const text =
    `expected downtime of ${expected} exceeds the limit of ${limit}: ` +
    'it waits for a maintenance window or `ota-node apply`'
  return conditions.map((item) => (item.id === 'window' ? { id: item.id, ok: false, text } : item))
}

/** The node has no release, or has to roll back before it considers another. */
function explainNoUpgrade(trustState: TrustState, decision: NodeSnapshot['decision']): WhyView {
  const none = {
    release: null,
    label: '',
    state: 'waiting',
    first: null,
    conditions: [],
    place: null
  }
  if (decision?.act.tag === 'rollback') {
    const { release, why, atMs } = decision.act
    const label = findStoredRelease(trustState, release)?.body.label ?? 'its release'
    const sentence = `waiting: ${label} was ${why}, and this node is about to roll it back`
    return { ...none, nextAtMs: atMs, sentence }
  }
  const hasTrust = trustState.trust !== null
  const sentence = hasTrust ? 'there is no release' : 'waiting for the first trust of the network'
  return { ...none, nextAtMs: null, sentence }
}

/** An installed release keeps running after losing its quorum; the text notes this. */
function runningText(label: string, conditions: readonly ConditionView[]): string {
  const unmet = conditions.find(({ id, ok }) => id === 'signatures' && ok === false)
  return unmet === undefined
    ? label
    : `${label}, which stays; reinstalling needs more signatures: ${unmet.text}`
}

/**
 * This node's rollout position and its proof: the draw values determine the seed, and the seed and
 * node key determine the position.
 */
function positionView(
  { authorityInput, options }: NodeSnapshot,
  known: KnownRelease
): PositionView | null {
  // The order is undetermined while a draw signer's value is missing.
  const seed = orNull(() => releaseSeed(known), 'DRAW_INCOMPLETE')
  if (seed === null) return null
  const u = drawPosition(seed, options.pair.key)
  const proof = drawProof(authorityInput.trustState, known)
  return {
    ppm: Number((u * BigInt(PPM)) >> 64n),
    u: u.toString(16).padStart(16, '0'),
    seed: toHex(seed),
    nodeKey: toZ32(options.pair.key),
    proof:
      proof &&
      proof.named.map(({ label, key, value, index, path, root }) => ({
        label,
        key: toZ32(key),
        value: toHex(value),
        index,
        path: path.map(toHex),
        root: toHex(root)
      }))
  }
}

/** The conditions for a release other than the next one. */
function staticConditions(
  snapshot: NodeSnapshot,
  known: KnownRelease | null
): readonly ConditionView[] {
  if (known === null) return []
  const { authorityInput, decision, options, state } = snapshot
  const halted = includesId(known.id, decision?.halted)
  const context = { first: state.pointer === null, halted }
  const authorization = releaseAuthorization(authorityInput.trustState, known)
  const results = runAuthorityChecks(authorityInput, authorization, context)
  const condition = (id: AuthorityCheckId): ConditionView => ({ id, ...results[id] })
  const offered = known.body.artifacts.map(({ platform }) => platform)
  const isOffered = artifactsFor(known.body.artifacts, options.platform).length > 0
  return [
    condition('trust'),
    condition('signatures'),
    orderCondition(snapshot, known),
    condition('equal'),
    quarantineCondition(snapshot, known),
    condition('abort'),
    condition('floor'),
    condition('pause'),
    condition('brake'),
    queueCondition(snapshot, known),
    condition('attestations'),
    condition('votes'),
    condition('endorsement'),
    { id: 'platform', ok: isOffered, text: `${options.platform}, offered: ${offered.join(', ')}` },
    { id: 'channel', ok: known.body.channel === options.channel, text: known.body.channel },
    ...barrierConditions(snapshot, known),
    requirementsCondition(snapshot, known),
    ...operatorConditions(snapshot, known)
  ]
}

function queueCondition(snapshot: NodeSnapshot, known: KnownRelease): ConditionView {
  const text = queueText(snapshot, known)
  return { id: 'queue', ok: text === null, text: text ?? 'not queued' }
}

function barrierConditions(
  { authorityInput, state }: NodeSnapshot,
  { body }: KnownRelease
): readonly ConditionView[] {
  const running = state.pointer === null ? null : fromZ32(state.pointer.release)
  const results = checkUpgradePath(
    { trustState: authorityInput.trustState, running, channel: body.channel },
    body.policy
  )
  return [
    { id: 'barrier', ...results.barrier },
    { id: 'dead-end', ...results['dead-end'] }
  ]
}

function requirementsCondition({ unfit }: NodeSnapshot, { id }: KnownRelease): ConditionView {
  const name = toZ32(id)
  const found = unfit.find(({ release }) => release === name)
  const text = found?.text ?? 'no known unmet requirements'
  return { id: 'requirements', ok: found === undefined, text }
}

function operatorConditions(
  { state, overrides }: NodeSnapshot,
  { id }: KnownRelease
): readonly ConditionView[] {
  const name = toZ32(id)
  const isSkipped = overrides.skipped.includes(name)
  const isPinned = overrides.pinned !== null && overrides.pinned !== name
  const holdText = state.held ? 'on hold' : isSkipped ? 'skipped' : 'no hold'
  const pinText = overrides.pinned === null ? 'no pin' : `pinned to ${overrides.pinned.slice(0, 8)}`
  return [
    { id: 'hold', ok: !state.held && !isSkipped, text: holdText },
    { id: 'pin', ok: !isPinned, text: pinText }
  ]
}

function orderCondition(
  { authorityInput, state }: NodeSnapshot,
  known: KnownRelease
): ConditionView {
  const running =
    state.pointer && findStoredRelease(authorityInput.trustState, fromZ32(state.pointer.release))
  const isOlder = running ? compareToInstalled(known.body, running.body) < 0 : false
  const text = isOlder ? 'older than the running release' : 'not older'
  return { id: 'order', ok: !isOlder, text }
}

function quarantineCondition({ state }: NodeSnapshot, { id }: KnownRelease): ConditionView {
  const name = toZ32(id)
  const found = state.quarantine.find(({ active, release }) => active && release === name)
  const text = found === undefined ? 'not quarantined' : quarantineText(found)
  return { id: 'quarantine', ok: found === undefined, text }
}

function quarantineText({ why, code }: NodeSnapshot['state']['quarantine'][number]): string {
  const cause = why === 'host' ? `: ${describeFailureReason(code)}` : ''
  return `quarantined: ${why}, ${reasonCode(code)}${cause}`
}
