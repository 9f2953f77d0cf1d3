/**
 * Estimates how much of the fleet supports an era, a change of the app's behaviour that all nodes make at the
 * same time. It counts censuses: hourly samples of nodes, which report one bit for each era.
 */
import { DAY, PPM } from '../../base/units.ts'
import type { CensusMember } from '../../evidence/census/census-set.ts'
import type { Pool } from '../../evidence/pool.ts'
import { lockBit, type Backing } from './lock-in.ts'
import type { EraMemory } from './memory.ts'
import type { EraPlan } from './plans.ts'
import type { EraState } from './state-machine.ts'

/** One node's report of the eras its release supports. */
export interface EraReport {
  /** Bit `n` belongs to the era with that number. */
  readonly bits: number
  /** The node's weight: 1 unless its invite sets another. */
  readonly weight: number
}

/** How much of the fleet supports an era. */
export interface EraShare {
  /** Number of reporting nodes. */
  readonly reporters: number
  /** Weighted share in ppm; 0 without reports. */
  readonly ppm: number
  /** The 99 % lower confidence bound. Equals `ppm` if all nodes reported. */
  readonly leastPpm: number
}

/** Era reports from the current and past censuses. */
export interface EraReports {
  /** The latest report of each node. */
  readonly now: readonly EraReport[]
  /** Completed hourly censuses, newest first. */
  readonly hours: readonly (readonly EraReport[])[]
  /** Estimated fleet size. A census with fewer reports is treated as a sample. */
  readonly nodes: number
  /** When the oldest report of `now` was signed. */
  readonly asOfMs?: number
}

export interface Readiness {
  readonly ready: boolean
  readonly share: EraShare
  /** Consecutive censuses that reach the threshold, including the current one. */
  readonly inRow: number
}

/** Collects the pool's era reports and attaches each node's weight. */
export function collectEraReports(
  pool: Pick<Pool, 'eraCensus' | 'memberOf'>,
  nowMs: number
): EraReports {
  const { now, hours, nodes } = pool.eraCensus(nowMs)
  const reports = (members: readonly CensusMember[]): readonly EraReport[] =>
    members.map(({ key, eraBits }) => ({ bits: eraBits, weight: pool.memberOf(key)?.weight ?? 1 }))
  const asOfMs = now.reduce((oldest, { signedMs }) => Math.min(oldest, signedMs), nowMs)
  return { now: reports(now), hours: hours.map(reports), nodes, asOfMs }
}

/** The z-score of a one-sided 99 % confidence bound. */
const zScore = 2.326

/** The weighted share of reports with `bit` set, in a fleet of `nodes`. */
export function eraShare(reports: readonly EraReport[], bit: number, nodes: number): EraShare {
  let totalWeight = 0
  let supportingWeight = 0
  for (const { bits, weight } of reports) {
    totalWeight += weight
    if (((bits >>> bit) & 1) === 1) supportingWeight += weight
  }
  const ppm = totalWeight === 0 ? 0 : Math.floor((supportingWeight * PPM) / totalWeight)
  const isComplete = nodes <= reports.length
  const margin = isComplete
    ? 0
    : zScore * Math.sqrt((ppm * (PPM - ppm)) / Math.max(1, reports.length))
  return { reporters: reports.length, ppm, leastPpm: Math.max(0, Math.floor(ppm - margin)) }
}

/**
 * An era may be dated once support has reached its threshold in the required number of consecutive
 * censuses, up to the current one.
 */
export function eraReadiness(
  { bit, thresholdPpm, censuses }: Pick<EraPlan, 'bit' | 'thresholdPpm' | 'censuses'>,
  { now, hours, nodes }: EraReports
): Readiness {
  const shares = [now, ...hours].map((reports) => eraShare(reports, bit, nodes))
  const firstBelow = shares.findIndex(
    (sample) => sample.reporters === 0 || sample.leastPpm < thresholdPpm
  )
  const inRow = firstBelow < 0 ? shares.length : firstBelow
  const [share = eraShare([], bit, nodes)] = shares
  return { ready: inRow >= Math.max(1, censuses), share, inRow }
}

/** How long an active era is still signalled, for nodes that were offline. */
const signalAfterStartMs = 7 * DAY

/** The fleet's support for an era's date, according to the local pool. */
export function eraBacking(
  pool: Pick<Pool, 'eraCensus' | 'memberOf'>,
  plan: EraPlan,
  nowMs: number
): Backing {
  const reports = collectEraReports(pool, nowMs)
  const backed =
    plan.bit < lockBit ? eraShare(reports.now, plan.bit + lockBit, reports.nodes).ppm : 0
  const nodes = Math.max(reports.nodes, reports.now.length)
  return { ready: eraReadiness(plan, reports).ready, backedPpm: backed, nodes }
}

/** This node's census bits: the eras it supports and those it signals as locked in. */
export function eraBitsOf(
  states: readonly EraState[],
  memory: EraMemory,
  options: { readonly nowMs: number; readonly supports: (era: string) => boolean }
): number {
  let bits = 0
  for (const { plan, phase, begunMs } of states) {
    const isRecent = begunMs !== null && options.nowMs < begunMs + signalAfterStartMs
    if (phase === 'cancelled' || (phase === 'active' && !isRecent)) continue
    if (options.supports(plan.name)) bits |= 1 << plan.bit
    const signalsLockIn = memory.eras.some(
      (stored) => stored.plan.name === plan.name && stored.signalsLockIn
    )
    if (signalsLockIn && plan.bit < lockBit) bits |= 1 << (plan.bit + lockBit)
  }
  return bits >>> 0
}
