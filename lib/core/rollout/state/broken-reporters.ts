/** Tells from their reports which nodes were broken before they took a release. */
import { isAtLeast } from '../../base/parse.ts'
import type { PoolView } from '../../evidence/pool-view.ts'
import type { Reporter } from '../../evidence/reports/reporter.ts'
import type { Rollout } from '../../evidence/rollouts.ts'
import { populationOf } from '../../evidence/stage-plan.ts'
import type { Release } from '../../records/authority/release.ts'

/** The first version that puts broken nodes first without being told to by the statement. */
const brokenFirstSince = '0.31.0'

/** Whether a node with this version of Upswell finds the broken nodes by itself. */
export function ordersBrokenNodes(version: string): boolean {
  return isAtLeast(version, brokenFirstSince)
}

/** Whether every node that can install the release finds the broken nodes by itself. */
export function excludesOlderNodes({ policy }: Pick<Release, 'policy'>): boolean {
  return ordersBrokenNodes(policy.targeting.requires.daemon.replace(/^>=\s*/, ''))
}

/**
 * Whether a node on the release that this one supersedes reports the stratum of a broken node, as
 * older nodes always do. An immediate rollout keeps that, and so never waits for a healthy node.
 */
export function marksSupersededNodes({ known: { body }, rules }: Rollout): boolean {
  return body.supersedes !== null && rules.isImmediate && !excludesOlderNodes(body)
}

/** Whether the reporter was broken before it took the release. */
export function wasBroken(rollout: Rollout, { stratum }: Pick<Reporter, 'stratum'>): boolean {
  return populationOf(stratum) === 1 || ((stratum & 0x0f) === 3 && !marksSupersededNodes(rollout))
}

/** Whether broken nodes have enrolled in a plan that has no stages for them. They may be early. */
export function hasBrokenCanaries(pool: PoolView, rollout: Rollout): boolean {
  if (rollout.known.body.fixes !== null) return false
  return pool.aggregate(rollout.hex).strata.some((one) => one.n > 0 && wasBroken(rollout, one))
}
