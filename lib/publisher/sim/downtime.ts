/** Simulates machines that are offline for half of each day, or absent for a month. */
import { DAY, HOUR, PPM } from '../../core/base/units.ts'
import type { Agent } from './agent.ts'
import { randomFor, randomStreams } from './random.ts'
import { simEpochMs } from './network.ts'
import type { SimulationOptions } from './options.ts'

/** When a machine is next online; `nowMs` if it is online now. */
export function offlineUntilMs(options: SimulationOptions, index: number, nowMs: number): number {
  const { offlinePpm, seed, away } = options
  const backMs = simEpochMs + (away?.backMs ?? 0)
  if (nowMs < backMs && isAway(options, index)) return backMs
  if (!offlinePpm || randomFor(seed, index, randomStreams.off, 0) * PPM >= offlinePpm) return nowMs
  const offset = Math.floor(randomFor(seed, index, randomStreams.offAt, 0) * DAY)
  const intoDay = (nowMs + offset) % DAY
  return intoDay < DAY / 2 ? nowMs + DAY / 2 - intoDay : nowMs
}

function isAway({ away, seed }: SimulationOptions, index: number): boolean {
  return away ? randomFor(seed, index, randomStreams.away, 0) * PPM < away.sharePpm : false
}

/** Hours of absence to report on a machine's first decision after returning, otherwise 0 (S45). */
export function absentHours(options: SimulationOptions, { index, memory }: Agent): number {
  return memory.census === null && isAway(options, index) ? (30 * DAY) / HOUR : 0
}
