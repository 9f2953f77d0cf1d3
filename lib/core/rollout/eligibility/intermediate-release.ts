/** Chooses the release that a node installs first, if it cannot install the one in service. */
import { dataFormatOf } from '../../records/authority/data-format.ts'
import { wasUndone } from '../../trust/queries/path-releases.ts'
import { compareOrder } from '../../trust/state/release-order.ts'
import { toShortZ32 } from '../../trust/z32.ts'
import { wasInService } from '../outcome/in-service.ts'
import { rolloutStatus, wasHaltedByFleet } from '../outcome/outcome.ts'
import { isNewer } from '../outcome/release-queue.ts'
import type { RolloutContext } from '../progress/context.ts'
import type { ConditionResults } from '../state/decision.ts'
import { NextWakeup, type DecideInput } from '../state/input.ts'
import { channelReleases, type ReleaseFacts } from '../state/release-facts.ts'
import { eligibilityConditions } from './eligibility.ts'
import { isCandidateRelease, isMeantForNode } from './operator-conditions.ts'
import { canMigrateSchema, checkUpgradePath, isInRange, missingApproval } from './version-step.ts'

/** A release that is superseded after it has completed stays in service until its successor has. */
export function hasCompleted(input: DecideInput, facts: ReleaseFacts): boolean {
  if (rolloutStatus(input, facts) === 'completed') return true
  return !facts.aborted && input.memory.runs[facts.hex]?.phase === 'completed'
}

/** The completed releases that are newer than the running one, oldest first. */
export function missedReleases(input: DecideInput): readonly ReleaseFacts[] {
  return channelReleases(input.trustState, input.self.channel).filter(
    (facts) => hasCompleted(input, facts) && isNewer(input, facts)
  )
}

/** Those of the `missed` releases that the node may install now, oldest first. */
export function catchUpCandidates(
  input: DecideInput,
  missed: readonly ReleaseFacts[]
): readonly ReleaseFacts[] {
  const all = installableReleases(input, missed)
  // A major version that awaits approval does not keep the last patches of the running one away.
  const automatic = all.filter((facts) => missingApproval(input, facts) === null)
  const newest = all.at(-1)
  const awaitsMajor = newest !== undefined && missingApproval(input, newest)?.kind === 'major'
  const patches = awaitsMajor ? soundReleases(input, automatic, newest) : []
  return patches.length > 0 ? patches : all
}

/** Whether the open rollout is a hotfix that replaces `missed`, and that the node can install without it. */
export function awaitsHotfix(
  input: DecideInput,
  open: ReleaseFacts | null,
  missed: ReleaseFacts
): boolean {
  if (open === null || !open.rollout.rules.isHotfix) return false
  return compareOrder(missed.known.body, open.known.body) < 0 && canInstall(input, open)
}

function installableReleases(
  input: DecideInput,
  missed: readonly ReleaseFacts[]
): readonly ReleaseFacts[] {
  const newest = missed.findLast((facts) => isMeantForNode(input, facts))
  if (newest === undefined) return []
  const { trustState, node, self } = input
  const origin = { trustState, running: node.running, channel: self.channel }
  // Earlier releases were signed before the dead end was known, and are no way around it.
  if (!checkUpgradePath(origin, newest.rollout.policy)['dead-end'].ok)
    return missed.filter((facts) => isCandidateRelease(input, facts))
  if (canInstall(input, newest)) return missed.filter((facts) => canInstall(input, facts))
  const sound = soundReleases(input, missed, newest)
  const possible = sound.filter((facts) => canInstall(input, facts))
  const leading = leadingTo(input, sound, newest)
  // An open network takes any old release for completed, even one that no node has tried.
  const preferences = [
    (facts: ReleaseFacts) => leading.includes(facts),
    (facts: ReleaseFacts) => wasInService(input, facts)
  ]
  return preferences.reduce<readonly ReleaseFacts[]>(
    (list, isPreferred) => (list.some(isPreferred) ? list.filter(isPreferred) : list),
    possible
  )
}

/**
 * For a node without an app that a `from` range or its data keeps from `wanted`: the newest of the
 * `proven` releases that it can install and that leads there. An old release is never its last step,
 * since that might not work with today's data.
 */
export function firstStepTo(
  input: DecideInput,
  wanted: ReleaseFacts,
  proven: readonly ReleaseFacts[]
): ReleaseFacts | null {
  const { body } = wanted.known
  const isBlocked = !isInRange(body.policy, null) || !canMigrateSchema(body, input.node.schema)
  if (!isBlocked || !suitsMachine(input, wanted)) return null
  const leading = leadingTo(input, soundReleases(input, proven, wanted), wanted)
  return leading.findLast((facts) => canInstall(input, facts)) ?? null
}

/** Adds the next step, or the missing one, to a condition that the running release does not meet. */
export function withMissingStep(
  { input, facts }: RolloutContext,
  results: ConditionResults
): ConditionResults {
  const { requirements, barrier } = results
  const { schema = null } = input.node
  const { body } = facts.known
  if (schema !== null && requirements?.kind === 'schema') {
    const step =
      schema > (dataFormatOf(body)?.schema ?? Infinity)
        ? 'its data cannot be converted back'
        : describeStep(input, facts, `converts schema ${schema}`)
    return { ...results, requirements: { ...requirements, text: `${requirements.text}: ${step}` } }
  }
  if (barrier?.kind !== 'range') return results
  const step = describeStep(input, facts, 'leads into that range')
  return { ...results, barrier: { ...barrier, text: `${barrier.text}: ${step}` } }
}

function describeStep(input: DecideInput, target: ReleaseFacts, purpose: string): string {
  const isOlder = ({ known }: ReleaseFacts): boolean =>
    compareOrder(known.body, target.known.body) < 0
  const step = catchUpCandidates(input, [...missedReleases(input).filter(isOlder), target]).at(-1)
  if (step !== undefined && step !== target) return `${nameOf(step)} must be installed first`
  const all = channelReleases(input.trustState, input.self.channel)
  const skipped = leadingTo(input, all.filter(isOlder), target).findLast(
    (facts) => isNewer(input, facts) && canMigrateSchema(facts.known.body, input.node.schema)
  )
  if (skipped === undefined) return `no completed release ${purpose}`
  return `${nameOf(skipped)} ${purpose}, but ${describeObstacle(input, skipped)}`
}

function nameOf({ known, id }: ReleaseFacts): string {
  return known.body.label || toShortZ32(id)
}

function describeObstacle(input: DecideInput, facts: ReleaseFacts): string {
  if (facts.aborted) return 'was aborted'
  if (facts.floor !== null) return 'is below a floor'
  if (!isMeantForNode(input, facts)) return 'is not meant for this node'
  if (!canInstall(input, facts)) return 'cannot be installed here'
  return missedReleases(input).includes(facts) ? 'was withdrawn' : 'has not completed'
}

/** The releases before `target` that nobody has found fault with since they completed. */
function soundReleases(
  input: DecideInput,
  releases: readonly ReleaseFacts[],
  target: ReleaseFacts
): readonly ReleaseFacts[] {
  const standing = channelReleases(input.trustState, input.self.channel)
    .filter(({ aborted }) => !aborted)
    .map(({ known }) => known)
  return releases.filter(
    (facts) =>
      compareOrder(facts.known.body, target.known.body) < 0 &&
      facts.floor === null &&
      isMeantForNode(input, facts) &&
      !wasHaltedByFleet(input, facts) &&
      !wasUndone(standing, facts.known)
  )
}

/** Those of `steps` from which a node reaches `target`, directly or through later steps. */
function leadingTo(
  input: DecideInput,
  steps: readonly ReleaseFacts[],
  target: ReleaseFacts
): readonly ReleaseFacts[] {
  const reached = [target]
  for (const step of steps.toReversed()) {
    const origin = { trustState: input.trustState, running: step.id, channel: input.self.channel }
    const schema = dataFormatOf(step.known.body)?.schema
    const follows = ({ known: { body } }: ReleaseFacts): boolean =>
      canMigrateSchema(body, schema) &&
      Object.values(checkUpgradePath(origin, body.policy)).every(({ ok }) => ok)
    if (reached.some(follows)) reached.unshift(step)
  }
  return reached.slice(0, -1)
}

function canInstall(input: DecideInput, facts: ReleaseFacts): boolean {
  const results = eligibilityConditions({ input, facts, wakeup: new NextWakeup(input.nowMs) })
  const lasting = [results.platform, results.requirements, results.barrier, results.policy]
  return isCandidateRelease(input, facts) && lasting.every((one) => one?.ok === true)
}

/** Whether the machine could run the release, apart from the data that it has now. */
function suitsMachine(input: DecideInput, facts: ReleaseFacts): boolean {
  const withoutData = { ...input, node: { ...input.node, schema: null } }
  const wakeup = new NextWakeup(input.nowMs)
  const { platform, requirements } = eligibilityConditions({ input: withoutData, facts, wakeup })
  return platform?.ok === true && requirements?.ok === true
}
