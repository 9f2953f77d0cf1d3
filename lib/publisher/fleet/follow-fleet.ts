import type { PoolView } from '../../core/evidence/pool-view.ts'
import type { RolloutMemory, Run } from '../../core/rollout/decide/memory.ts'
import type { ReleaseFacts } from '../../core/rollout/decide/release-facts.ts'
import { newRun } from '../../core/rollout/stages/context.ts'

/**
 * Moves an observer to the release and stage that the fleet has reached. Its own timers start when
 * it joins, and without a run `decide` gives no figures for a rollout that has ended.
 */
export function followFleet(
  memory: RolloutMemory,
  releases: readonly ReleaseFacts[],
  pool: PoolView,
  nowMs: number
): RolloutMemory {
  const index = releases.findLastIndex(
    ({ hex, first }) => !first && (pool.aggregate(hex).n > 0 || pool.verdicts(hex).voters > 0)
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
  const stage = Math.max(1, run.stage, 'stage' in verdict ? verdict.stage : 0)
  if (verdict.tag === 'halted' || verdict.tag === 'completed') {
    runs[started.hex] = { ...run, phase: verdict.tag, stage }
  } else if (stage > run.stage) {
    runs[started.hex] = { ...newRun(resume, nowMs), phase: 'filling', stage }
  } else runs[started.hex] = run
  return { ...memory, runs }
}
