/** Reads and writes the era bits of a census. */
import { DAY } from '../../base/units.ts'
import type { Pool } from '../../evidence/pool.ts'
import { collectEraReports, eraReadiness, eraShare } from './fleet-support.ts'
import { lockBit, type Backing } from './lock-in.ts'
import type { EraState } from './state-machine.ts'
import type { EraPlan } from './plans.ts'
import type { EraMemory } from './memory.ts'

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
