/** The conditions that an operator controls: level, hold, pin, minimum age, windows and consent. */
import { equal, type Bytes } from '../../base/bytes.ts'
import { formatTimeSpan } from '../../base/quantities.ts'
import { MINUTE } from '../../base/units.ts'
import { jitterMs } from '../../evidence/draws.ts'
import { toShortZ32 } from '../../trust/z32.ts'
import { findLiveRelease } from '../outcome/release-queue.ts'
import { parseSelector } from '../plan/selector.ts'
import { nodeLabels, rolloutPosition, type RolloutContext } from '../progress/context.ts'
import {
  result,
  type CheckOutcome,
  type Condition,
  type ConditionResults
} from '../state/decision.ts'
import { includesId, NextWakeup, type DecideInput, type OperatorPolicy } from '../state/input.ts'
import { windowsAt, type WindowState } from '../state/maintenance-windows.ts'
import type { Run } from '../state/memory.ts'
import { channelReleases, type ReleaseFacts } from '../state/release-facts.ts'
import { describeApprovalNeed, missedBarrier, missingApproval } from './version-step.ts'

// `policy.minAge`: the time that an operator has to object to a release. It counts from when this
// node first saw the release, so nothing that the signers write shortens it.

/**
 * A new server has no app to protect. One whose release is suspended has no `running` release
 * either, but it has state, and signers must not gain by suspending a release.
 */
export function minAgeMs({ self, node }: DecideInput): number {
  const isEmpty = node.running === null && (node.schema ?? null) === null
  return isEmpty ? 0 : (self.operatorPolicy?.minAgeMs ?? 0)
}

/** When the release is old enough for this node, or null if it need not wait. */
export function oldEnoughMs(input: DecideInput, { id, hex }: ReleaseFacts): number | null {
  const ageMs = minAgeMs(input)
  if (ageMs === 0 || includesId(id, input.self.appliedNow)) return null
  return (input.memory.firstSeen?.[hex] ?? input.nowMs) + ageMs
}

export function isTooNew({ input, facts, wakeup }: RolloutContext): boolean {
  const atMs = oldEnoughMs(input, facts)
  return atMs !== null && !wakeup.reached(atMs)
}

function ageCondition(context: RolloutContext): CheckOutcome {
  const { input, facts } = context
  const atMs = oldEnoughMs(input, facts)
  if (atMs === null) return result(true, 'no minimum age')
  return isTooNew(context)
    ? result(false, `policy.minAge ends in ${formatTimeSpan(atMs - input.nowMs)}`)
    : result(true, 'older than policy.minAge')
}

export const defaultOperatorPolicy: OperatorPolicy = {
  windows: [],
  zone: () => 0,
  urgentWaits: false,
  skipWindow: [],
  consent: 'none',
  jitterMs: 0,
  holdText: '',
  unfit: []
}

const levels = ['notify', 'stage', 'auto'] as const
const consents = ['none', 'notify', 'ask'] as const

/** Evaluates the conditions. The stricter of the release and operator settings applies. */
export function evaluateOperatorConditions(
  context: RolloutContext,
  first: boolean
): ConditionResults {
  const { input, facts } = context
  const { self } = input
  const { mode } = facts.rollout.policy
  const operator = self.operatorPolicy ?? defaultOperatorPolicy
  const isApplied = includesId(facts.id, [...self.applied, ...(self.appliedNow ?? [])])
  const levelIndex = Math.min(levels.indexOf(self.level), levels.indexOf(mode.level))
  const level = levels[levelIndex] ?? 'notify'
  const consentIndex = Math.max(consents.indexOf(operator.consent), consents.indexOf(mode.consent))
  const consent = isManual(context) ? 'ask' : (consents[consentIndex] ?? 'ask')
  const isSkipped = includesId(facts.id, self.skipped)
  const holdText = operator.holdText === '' ? 'on hold' : `on hold: ${operator.holdText}`
  const isPinned = self.pinned !== null && !equal(self.pinned, facts.id)
  const pinned = self.pinned === null ? 'no pin' : `pinned to ${toShortZ32(self.pinned)}`
  return {
    level: checkLevel(context, level, isApplied),
    hold: result(
      !self.hold && !isSkipped,
      self.hold ? holdText : isSkipped ? 'skipped' : 'no hold'
    ),
    pin: result(!isPinned, pinned),
    age: ageCondition(context),
    window: checkWindows(context, operator, first),
    consent: result(
      consent !== 'ask' || isApplied,
      consent === 'ask' && !isApplied
        ? 'consent required: waiting for `ota-node apply`'
        : `consent ${consent}`
    )
  }
}

/** A major version or a downgrade waits as at the level `stage`. */
function checkLevel(
  { input, facts }: RolloutContext,
  level: (typeof levels)[number],
  isApplied: boolean
): CheckOutcome {
  if (level === 'notify' || isApplied) return result(level !== 'notify', `level ${level}`)
  const need = missingApproval(input, facts)
  if (need === null && level === 'auto') return result(true, 'level auto')
  const label = facts.known.body.label || 'the release'
  const reason = need === null ? 'level stage' : `${label} ${describeApprovalNeed(need)}`
  // A program that updates itself has no such command.
  if (need !== null && input.self.isInstallation === true)
    return result(false, `${reason}; the option allowDowngrade accepts it`)
  return result(false, `${reason}: waiting for \`ota-node apply\``)
}

/** Whether the current stage, or the node's own earlier stage, needs operator approval. */
function isManual(context: RolloutContext): boolean {
  const { input, facts } = context
  const { list } = facts.rollout.stagePlan
  if (list.every(({ approve }) => approve !== 2)) return false
  const run = input.memory.runs[facts.hex]
  const now = run?.phase === 'completed' ? list.length : (run?.stage ?? 0)
  const own = rolloutPosition(context).stage ?? list.length
  return [now, Math.min(now, own)].some((stage) => list[stage - 1]?.approve === 2)
}

/** The order in which `why` lists the conditions. */
const displayOrder = ['level', 'hold', 'pin', 'age', 'window', 'consent'] as const

/**
 * The first unmet operator condition for a release, or null. Checked again just before cutover,
 * because a window may have closed during the pre-install check.
 */
export function findOperatorBlock(input: DecideInput, release: Bytes): Condition | null {
  const releases = channelReleases(input.trustState, input.self.channel)
  const facts = releases.find(({ id }) => equal(id, release))
  if (facts === undefined) return null
  return firstOperatorBlock({ input, facts, wakeup: new NextWakeup(input.nowMs) })
}

/** Like `findOperatorBlock`, for a release that is already resolved. */
export function firstOperatorBlock(context: RolloutContext): Condition | null {
  const results = evaluateOperatorConditions(context, context.input.node.running === null)
  for (const id of displayOrder) {
    const condition = results[id]
    if (condition?.ok === false) return { id, ...condition }
  }
  return null
}

/**
 * Whether an allowed upgrade may cause more downtime than its `ota.json` permits. It may in a
 * maintenance window, after an operator's `apply`, or if the release is urgent.
 */
export function mayExceedMaxPause(input: DecideInput, release: Bytes): boolean {
  const { self, node } = input
  const releases = channelReleases(input.trustState, self.channel)
  const isRestart = node.running !== null && equal(node.running, release)
  // A baseline restart follows the rules of the rollout that requested it.
  const facts = isRestart
    ? findLiveRelease(input, releases)
    : releases.find(({ id }) => equal(id, release))
  if (!facts) return false
  const { mode, time } = facts.rollout.policy
  const { windows } = self.operatorPolicy ?? defaultOperatorPolicy
  const isApplied = includesId(facts.id, [...self.applied, ...(self.appliedNow ?? [])])
  return isApplied || mode.urgent || time.windows.length + windows.length > 0
}

/** False if a pin, skip, requirement, selector or barrier rules the release out for this node. */
export function isCandidateRelease(input: DecideInput, facts: ReleaseFacts): boolean {
  const { self, trustState, node } = input
  const { unfit } = self.operatorPolicy ?? defaultOperatorPolicy
  return (
    isMeantForNode(input, facts) &&
    !unfit.some(({ release }) => equal(release, facts.id)) &&
    missedBarrier(
      { trustState, running: node.running, channel: self.channel },
      facts.rollout.policy
    ) === null
  )
}

/** Whether neither the operator nor the release's selector excludes this node from the release. */
export function isMeantForNode(input: DecideInput, facts: ReleaseFacts): boolean {
  const { pinned, skipped } = input.self
  if (pinned !== null && !equal(pinned, facts.id)) return false
  return !includesId(facts.id, skipped) && matchesSelector(input, facts)
}

/** Whether the release's selector matches this node's labels. */
export function matchesSelector(input: DecideInput, { rollout }: ReleaseFacts): boolean {
  const { selector } = rollout.policy.targeting
  if (selector === '') return true
  const matches = parseSelector(selector)
  return matches?.(nodeLabels(input)) === true
}

/** The unmet requirement found when the release was unpacked, or null. */
export function unmetRequirement({ input, facts }: RolloutContext): string | null {
  const { unfit } = input.self.operatorPolicy ?? defaultOperatorPolicy
  return unfit.find(({ release }) => equal(release, facts.id))?.text ?? null
}

/**
 * Whether the operator-configured delay has passed. It is derived from the node key, so it survives
 * restarts, and counts from when the stage (or else the release) was first seen.
 */
export function isOwnDelayOver(context: RolloutContext, run: Run | null): boolean {
  const { input, facts, wakeup } = context
  const { self } = input
  const operator = self.operatorPolicy ?? defaultOperatorPolicy
  const { jitterMs: maxMs } = operator
  if (maxMs === 0 || run === null || includesId(facts.id, self.appliedNow)) return true
  if (isExpedited(facts, operator)) return true
  const { draw, rules } = facts.rollout
  const fromMs = run.learnedMs ?? (rules.hasStages ? run.startMs : run.seenMs)
  const jitter = { draw, stage: run.stage, nodeKey: self.nodeKey }
  return wakeup.reached(fromMs + jitterMs(jitter, maxMs))
}

/** The release's and the operator's windows must both be open. An empty list is always open. */
function checkWindows(
  context: RolloutContext,
  operator: OperatorPolicy,
  first: boolean
): CheckOutcome {
  const { input, facts, wakeup } = context
  const { mode, time } = facts.rollout.policy
  const isSkipped = includesId(facts.id, operator.skipWindow)
  // Operators can always skip their own windows, but the release's only if its policy allows.
  const isCanary = nodeLabels(input)['canary'] === 'yes'
  const releaseWindows = isCanary || (isSkipped && (mode.bypass & 1) !== 0) ? [] : time.windows
  const operatorWindows = isSkipped ? [] : operator.windows
  if (time.windows.length + operator.windows.length === 0) return result(true, 'no window')
  if (first) return result(true, 'windows do not apply to a first install')
  if (isExpedited(facts, operator)) return result(true, 'urgent: windows do not apply')
  if (releaseWindows.length + operatorWindows.length === 0) {
    return result(
      true,
      isSkipped ? 'window skipped by the operator' : 'windows do not apply to a canary'
    )
  }
  const states = [releaseWindows, operatorWindows].map((list) =>
    windowsAt(list, input.nowMs, operator.zone)
  )
  for (const { changesMs } of states) if (changesMs !== null) wakeup.reached(changesMs)
  const closed = states.find(({ open }) => !open)
  return closed === undefined
    ? result(true, 'window open')
    : result(false, closedText(closed, input))
}

/** Urgent and critical releases skip windows and the local delay, unless the operator opts out. */
function isExpedited({ rollout }: ReleaseFacts, { urgentWaits }: OperatorPolicy): boolean {
  const { urgent, critical, bypass } = rollout.policy.mode
  return !urgentWaits && (urgent || (critical && (bypass & 2) !== 0))
}

function closedText({ changesMs, unknownZone }: WindowState, { nowMs }: DecideInput): string {
  if (unknownZone !== null) return `window has the unknown time zone "${unknownZone}"`
  if (changesMs === null) return 'window closed'
  const minutes = Math.ceil((changesMs - nowMs) / MINUTE)
  const [hours, rest] = [Math.floor(minutes / 60), minutes % 60]
  const wait = hours === 0 ? `${rest} min` : `${hours} h ${rest} min`
  return `window closed, opens in ${wait}`
}
