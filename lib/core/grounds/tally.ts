/**
 * Counts the results of a release's canaries, and sets the limits that keep an unproven release from
 * spreading. A rollout goes in steps: a stage, or the nodes of a queue that upgrade together. A step is over
 * once its quota of canaries has passed. Until then only that step and one replacement may run the release
 * (the exposure), however long they are silent. `findProof` reads the passes, and `findGround` the exposure.
 */
import { cached } from '../base/memoize.ts'
import {
  hasAbstained,
  hasPassed,
  hasSucceeded,
  type Reporter
} from '../evidence/reports/reporter.ts'
import type { Result } from '../evidence/reports/result.ts'
import type { PlanRules } from '../evidence/modes.ts'

type Nodes = readonly Reporter[]

export interface Tally {
  /** The members that have enrolled to try the release, and those that have not withdrawn since. */
  readonly canaries: Nodes
  readonly active: Nodes
  readonly passed: Nodes
  /** Of `passed`, those whose result counts as evidence for the members that have yet to upgrade. */
  readonly vouching: Nodes
  /** Of `passed`, those that were measured, or have lasted until the success checkpoint. */
  readonly succeeded: Nodes
  readonly doubts: Nodes
  /** The release has failed on them, for good or with a second attempt to follow. */
  readonly failing: Nodes
  readonly withdrawn: Nodes
  /** An attempt has failed on them, even if a later one has passed. */
  readonly everFailed: Nodes
}

const tallies = new WeakMap<Nodes, Tally>()

export function countResults(reporters: Nodes): Tally {
  return cached(tallies, reporters, () => {
    // Baseline nodes run the old version. Only the statistical gate compares with them.
    const canaries = reporters.filter(({ arm }) => arm === 'canary')
    const withResult = (...kinds: readonly Result['kind'][]): Nodes =>
      canaries.filter(({ result }) => kinds.includes(result.kind))
    const passed = canaries.filter(hasPassed)
    return {
      canaries,
      active: canaries.filter(({ result }) => result.kind !== 'withdrawn'),
      passed,
      vouching: passed.filter((node) => !hasAbstained(node)),
      succeeded: passed.filter(hasSucceeded),
      doubts: withResult('doubt'),
      failing: withResult('retrying', 'failed'),
      withdrawn: withResult('withdrawn'),
      everFailed: canaries.filter(({ result }) => result.failures > 0)
    }
  })
}

export function failedAttempts(nodes: Nodes): number {
  return nodes.reduce((sum, { result }) => sum + result.failures, 0)
}

/** The quota by kind of plan. `place` is for programs that are rarely online: half may never return. */
const quotaPercent = { queue: 100, stage: 90, half: 90, place: 50 } as const

/** How many of the nodes that a step expects must have their results before it is over. */
export function quotaOf({ turnBy }: Pick<PlanRules, 'turnBy'>, expected: number): number {
  return Math.ceil((expected * quotaPercent[turnBy]) / 100)
}

/** The members that have started the release and not passed it, and the size of their step. */
export interface Exposure {
  readonly members: number
  readonly stageSize: number
}

/** How many members may start beyond a step that has not passed. */
const replacementsMax = 1

/** How many further members may start. The last of them is the replacement. */
export function placesLeft({ members, stageSize }: Exposure): number {
  return stageSize + replacementsMax - members
}

export interface UnpassedStep {
  readonly members: Nodes
  readonly stageSize: number
}

/**
 * The first stage that has yet to pass, as a member of `stage` finds it. A stage has passed once half of
 * its canaries have, or one of a later stage. The draw decides its size, so all of its own members
 * may start, and so may those of the stages up to `widenTo`, which the signers have opened.
 */
export function firstUnpassedStage(
  { vouching, exposed }: Pick<Tally, 'vouching'> & { readonly exposed: Nodes },
  stage: number,
  widenTo: number
): UnpassedStep {
  const last = Math.max(0, ...vouching.map((node) => node.stage))
  const countInLast = (nodes: Nodes): number => nodes.filter((node) => node.stage === last).length
  const hasLastPassed = countInLast(vouching) >= countInLast(exposed)
  const members = exposed.filter((node) => node.stage >= last + Number(hasLastPassed))
  const first = Math.max(widenTo, Math.min(...members.map((node) => node.stage)))
  const size = members.filter((node) => node.stage <= first).length
  return { members, stageSize: stage <= first ? Infinity : size }
}

/**
 * Whether more of the `upgraded` nodes failed than chance explains. If one in a hundred fails for
 * unrelated reasons, each limit is reached in under 0.2 % of rollouts.
 */
export function isBeyondChance(failed: number, upgraded: number): boolean {
  if (upgraded <= 6) return failed >= 2
  return failed >= (upgraded <= 24 ? 3 : Math.max(4, Math.ceil(upgraded / 10)))
}
