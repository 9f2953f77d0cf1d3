import { mapTimes, type TimeMap } from '../../core/base/map-times.ts'
import type { Clock } from '../../core/base/ports.ts'
import { Timeline } from '../../net/replica/timeline.ts'
import { mapRolloutTimes } from '../../core/rollout/decide/memory-times.ts'
import type { SubscriptionStateFile } from './state-file.ts'

/**
 * Returns a subscription's source of time. Reading it after a clock jump first shifts the stored
 * timestamps, so call it before reading `memory`.
 */
export function subscriptionTime(
  clock: Clock,
  memory: Pick<SubscriptionStateFile, 'value' | 'set'>
): () => number {
  const timeline = new Timeline(clock)
  const update = (map: TimeMap): void => {
    const { rollout, trial } = memory.value
    memory.set({
      rollout: mapRolloutTimes(rollout, map),
      trial: mapTimes(trial, map, ['startedMs'])
    })
  }
  // The clock may have been set back while the program was not running.
  update((ms) => Math.min(ms, timeline.nowMs()))
  return () => {
    const jumpMs = timeline.jumpMs()
    if (jumpMs !== 0) update(timeline.accept(jumpMs))
    return timeline.nowMs()
  }
}
