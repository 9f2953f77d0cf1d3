/**
 * The publisher evaluates a rollout with the nodes' own `decide`, as an observer, but may have joined late.
 * These functions move its record of the rollout (a run) to the release and stage that the nodes' reports
 * show.
 */
import { networkRules } from '../../core/evidence/modes.ts'
import type { PoolView } from '../../core/evidence/pool-view.ts'
import { hasNoRollout, type FleetKnowledge } from '../../core/rollout/outcome/sources.ts'
import { isStartCredible } from '../../core/rollout/outcome/release-queue.ts'
import { awaitsMostMembers, isFollowedWithApp } from '../../core/rollout/state/members.ts'
import { newRun } from '../../core/rollout/progress/context.ts'
import type { RolloutMemory, Run } from '../../core/rollout/state/memory.ts'
import type { ReleaseFacts } from '../../core/rollout/state/release-facts.ts'

/** A channel's first release has no rollout, unless it replaces another, as after a raised epoch. */
export function isFirstInstall(fleet: FleetKnowledge, facts: ReleaseFacts): boolean {
  if (!hasNoRollout(fleet, facts)) return false
  // A few nodes that come from another channel do not make it a rollout.
  return !(isFollowedWithApp(fleet, facts) && awaitsMostMembers(fleet, facts))
}

/** Whether the observer has found a staged rollout complete that most members have yet to take. */
export function isAheadOfFleet(fleet: FleetKnowledge, facts: ReleaseFacts): boolean {
  const hasStages =
    !isFirstInstall(fleet, facts) &&
    facts.rollout.rules.hasStages &&
    !facts.rollout.rules.isIntermittent
  return hasStages && networkRules(fleet.pool).trustsReports && awaitsMostMembers(fleet, facts)
}

function hasBegun(fleet: FleetKnowledge, facts: ReleaseFacts): boolean {
  if (facts.first) return !isFirstInstall(fleet, facts)
  return fleet.pool.aggregate(facts.hex).n > 0 || fleet.pool.verdicts(facts.hex).voters > 0
}

/**
 * Moves an observer to the release and stage that the fleet has reached. Its own timers start when
 * it joins, and without a run `decide` gives no figures for a rollout that has ended.
 */
export function followFleet(
  memory: RolloutMemory,
  releases: readonly ReleaseFacts[],
  fleet: FleetKnowledge
): RolloutMemory {
  const { pool, nowMs } = fleet
  const index = releases.findLastIndex(
    (facts, at) => hasBegun(fleet, facts) && isStartCredible(fleet, releases, at)
  )
  const started = releases[index]
  if (started === undefined) return memory
  const { resume } = started.rollout
  const runs = { ...memory.runs }
  const known = runs[started.hex]
  // Later releases seemed live only because this one's evidence had not arrived.
  if (known === undefined) for (const { hex } of releases.slice(index)) delete runs[hex]
  const run: Run = known?.resume === resume ? known : newRun(resume, nowMs)
  const verdict = pool.verdicts(started.hex)
  // Reports prove that the first stage has opened.
  const stage = Math.max(
    1,
    run.stage,
    'stage' in verdict ? verdict.stage : reportedStage(pool, started)
  )
  if (verdict.tag === 'halted' || verdict.tag === 'completed') {
    runs[started.hex] = { ...run, phase: verdict.tag, stage }
  } else if (stage > run.stage) {
    runs[started.hex] = { ...newRun(resume, nowMs), phase: 'filling', stage }
  } else runs[started.hex] = run
  return { ...memory, runs }
}

/** An open network has no verdicts on stages. One report cannot show that a stage has opened. */
function reportedStage(pool: PoolView, { hex, rollout }: ReleaseFacts): number {
  if (networkRules(pool).trustsReports || !rollout.rules.hasStages || rollout.rules.isIntermittent)
    return 0
  const { stages } = pool.aggregate(hex)
  const opened = rollout.stagePlan.list.findLast(
    ({ stage, minCanaries }) => (stages[stage]?.canaries ?? 0) >= Math.max(2, minCanaries / 2)
  )
  return opened?.stage ?? 0
}
