import { mapTimes, type TimeMap } from '../../base/map-times.ts'
import type { RolloutMemory, Run } from './memory.ts'

/** Every field of a run that is named `…Ms` is a timestamp. */
function mapStamps<T extends object>(value: T, map: TimeMap): T {
  const fields = Object.keys(value).filter((field) => field.endsWith('Ms'))
  return mapTimes(value, map, fields as (keyof T)[])
}

function mapRun(run: Run, map: TimeMap): Run {
  return {
    ...mapStamps(run, map),
    ...(run.suspension ? { suspension: mapStamps(run.suspension, map) } : {}),
    enrolments: run.enrolments.map((enrolment) => mapStamps(enrolment, map)),
    small: {
      ...mapStamps(run.small, map),
      front: mapTimes(run.small.front, map, Object.keys(run.small.front))
    },
    staged: mapStamps(run.staged, map)
  }
}

/** Applies `map` to every timestamp that a rollout measures a duration from. */
export function mapRolloutTimes(memory: RolloutMemory, map: TimeMap): RolloutMemory {
  const { runs, aborted, firstSeen, followerDelays, census, eraSignal } = memory
  return {
    ...memory,
    runs: Object.fromEntries(Object.entries(runs).map(([hex, run]) => [hex, mapRun(run, map)])),
    aborted: mapTimes(aborted, map, Object.keys(aborted)),
    ...(firstSeen && { firstSeen: mapTimes(firstSeen, map, Object.keys(firstSeen)) }),
    ...(followerDelays && {
      followerDelays: Object.fromEntries(
        Object.entries(followerDelays).map(([hex, delay]) => [hex, mapStamps(delay, map)])
      )
    }),
    census: mapTimes(census, map, ['dueMs']),
    ...(eraSignal ? { eraSignal: mapTimes(eraSignal, map, ['dueMs']) } : {})
  }
}
