/**
 * Decides whether this node may switch to a release now. It collects the facts for `findGround` (the switch
 * rule), which returns a ground, the reason that permits the switch, or else what the node must wait for. A
 * `Place` is the node's standing in the rollout order, and its group is the cluster that its app belongs to.
 */
import { equal, type Bytes } from '../../base/bytes.ts'
import {
  findGround,
  type Install,
  type RolloutStanding,
  type Ruling
} from '../../grounds/switch-rule.ts'
import { hasCompleted } from '../eligibility/intermediate-release.ts'
import { wasInService } from '../outcome/in-service.ts'
import { isHalted, rolloutStatus } from '../outcome/outcome.ts'
import { runsNewerRelease } from '../outcome/release-queue.ts'
import {
  isActive,
  rolloutPosition,
  findSuspension,
  isSuspended,
  type RolloutContext,
  type RolloutPosition
} from '../progress/context.ts'
import { exposureOf } from '../progress/exposure.ts'
import { egressQuestion, suspectedHarm, undoesOutage } from '../progress/findings.ts'
import { hasClaimedPlace, hasTried, keepsTurn } from '../progress/own-attempt.ts'
import { blockingEvidence, mayUpgradeWhileBlocked } from '../stages/blocks.ts'
import {
  awaitsDoubt,
  isCounted,
  leavesToOtherCanary,
  openEarlyStage,
  type Place
} from '../stages/upgrade-turn.ts'
import { includesId, NextWakeup, type DecideInput } from '../state/input.ts'
import type { Run } from '../state/memory.ts'
import { channelReleases } from '../state/release-facts.ts'
import { describeWait } from '../state/wait.ts'

/** The switch rule's answer for one release, with the explanations for `why`. */
export type Turn = Ruling & Pick<Place, 'text' | 'delay'>

export const manualText =
  'applied manually, out of turn; its result counts only if no member is left to take a turn'
export const aboutToHaltText = 'the rollout is about to be halted'

/** The place of a node for a release that it installs outside any rollout. */
export const noPlace: Place = { awaits: 'place', text: () => 'outside the plan' }

/** `position` is given in a live rollout, the only one that has an order. */
export function evaluateTurn(
  context: RolloutContext,
  place: Place,
  position?: RolloutPosition
): Turn {
  const run = currentRun(context)
  const group = groupNeed(context, run)
  const needsResult = (): boolean =>
    run !== null && position !== undefined && isResultNeeded(context, run, position)
  const install = installFacts(context, { place, position, group, needsResult })
  const reason = install.isCommanded ? manualText : group?.text
  if (reason !== undefined) return { ...findGround(install), text: () => reason }
  return { ...place, ...findGround(install) }
}

/**
 * Asks the switch rule again about an upgrade that has begun, or a download that awaits the app's
 * next start. The node keeps its place in the order, but the rollout may have stopped meanwhile.
 * Returns why the ground is lost, or null.
 */
export function findLostGround(input: DecideInput, release: Bytes): string | null {
  const facts = channelReleases(input.trustState, input.self.channel).find(({ id }) =>
    equal(id, release)
  )
  // The checks of signatures refuse such a release.
  if (facts === undefined) return null
  const context = { input, facts, wakeup: new NextWakeup(input.nowMs) }
  const question = egressQuestion(context)
  if (question !== null) return question.text
  const run = currentRun(context)
  const group = groupNeed(context, run)
  const mustWait = leavesToOtherCanary(context) || (run !== null && awaitsDoubt(context, run))
  const place = { awaits: mustWait ? 'place' : null } as const
  const needsResult = (): boolean => run !== null && keepsTurn(context, run)
  const position = run === null ? undefined : rolloutPosition(context)
  const { awaits } = findGround(installFacts(context, { place, position, group, needsResult }))
  if (awaits === null || awaits === 'claim') return null
  if (awaits === 'place') return 'waiting for the result of another canary'
  if (awaits === 'group' && group !== null) return group.text
  const suspension = findSuspension(context)
  return suspension ? describeWait(suspension) : 'the rollout admits no further node for now'
}

interface GroupNeed {
  readonly need: NonNullable<Install['group']>
  readonly text: string
}

/** What the health of the node's group means for an open rollout, or null. */
export function groupNeed(context: RolloutContext, run: Run | null): GroupNeed | null {
  if (run === null || run.phase === 'completed') return null
  if (undoesOutage(context, run))
    return { need: 'needs-repair', text: 'its group is down, so a rollback needs no turn' }
  const harm = suspectedHarm(context, run)
  if (harm !== null) return { need: 'harmed', text: harm }
  // The nodes whose turn it is wait for this one, and the release may be its fix.
  if (context.input.node.blocksGroup !== true || !isActive(run)) return null
  return { need: 'needs-repair', text: 'its app is failing, and others wait for it' }
}

interface Situation {
  readonly place: Pick<Place, 'awaits'>
  readonly position: RolloutPosition | undefined
  readonly group: GroupNeed | null
  /** Whether a rollout that reports have blocked needs this node's result. */
  readonly needsResult: () => boolean
}

function installFacts(context: RolloutContext, situation: Situation): Install {
  const { input, facts } = context
  const run = currentRun(context)
  const to =
    input.node.running === null ? 'first' : runsNewerRelease(input, facts) ? 'older' : 'newer'
  return {
    to,
    outcome: outcomeHere(context, to),
    isCommanded: includesId(facts.id, input.self.appliedNow),
    group: situation.group?.need ?? null,
    awaits: situation.place.awaits,
    node: nodeKind(context, situation.position),
    rollout: () => rolloutStanding(context, situation.needsResult),
    exposure: () => run && exposureOf(context, run, situation.position?.stage ?? run.stage),
    // The members of a queue agree on who is next.
    hasClaimedPlace: () =>
      facts.rollout.rules.turnBy === 'queue' || (run !== null && hasClaimedPlace(context, run))
  }
}

/** A run from before a resume says nothing about today's rollout. */
function currentRun({ input, facts }: RolloutContext): Run | null {
  const run = input.memory.runs[facts.hex]
  return run?.resume === facts.rollout.resume ? run : null
}

function outcomeHere({ input, facts }: RolloutContext, to: Install['to']): Install['outcome'] {
  if (facts.aborted || isHalted(input, facts)) return 'stopped'
  if (hasCompleted(input, facts)) return 'completed'
  if (to !== 'older') return 'undecided'
  // The first release had no rollout to complete, and is still better than a stopped one.
  const isFallback = facts.first && input.self.isInstallation === true
  return isFallback || wasInService(input, facts) ? 'completed' : 'undecided'
}

function nodeKind(context: RolloutContext, position?: RolloutPosition): Install['node'] {
  const run = currentRun(context)
  if (position === undefined || run === null) return 'member'
  if (position.member === null) return 'follower'
  if (hasTried(context, run)) return 'tried'
  return openEarlyStage(context, run, position) === null ? 'member' : 'broken'
}

function rolloutStanding(context: RolloutContext, needsResult: () => boolean): RolloutStanding {
  const { input, facts } = context
  const run = currentRun(context)
  const isOver = run?.phase === 'pending-halt' || rolloutStatus(input, facts) === 'ended'
  if (isOver || isSuspended(context)) return 'closed'
  if (run === null || !isActive(run)) return 'idle'
  if (!facts.rollout.rules.hasStages || blockingEvidence(context, run).length === 0) return 'open'
  return needsResult() ? 'needs-result' : 'blocked'
}

/** Only a report that counts in a staged plan can lift its block, or turn it into a halt. */
function isResultNeeded(context: RolloutContext, run: Run, position: RolloutPosition): boolean {
  const { turnBy } = context.facts.rollout.rules
  if (turnBy === 'place' || position.member === null) return false
  if (openEarlyStage(context, run, position) !== null) {
    if (run.staged.awaitsBroken === true || keepsTurn(context, run)) return true
    if (position.stage !== run.stage) return false
  }
  return isCounted(context, run, position) && mayUpgradeWhileBlocked(context, run)
}
