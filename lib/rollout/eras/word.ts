import { DAY } from '../../base/units.ts'
import type { Pool } from '../../crowd/pool.ts'
import { heardFrom, readinessOf, shareOf } from './share.ts'
import { lockBit, type Backing } from './signal.ts'
import type { EraMemory, EraState } from './step.ts'
import type { EraPlan } from './table.ts'

/** Who was away hears for so long that an era was locked in. */
const echoMs = 7 * DAY

/** The fleet's answer to a date that it has to confirm, as it is heard here. */
export function backingOf(
  pool: Pick<Pool, 'eraHeard' | 'seatOf'>,
  plan: EraPlan,
  nowMs: number
): Backing {
  const heard = heardFrom(pool, nowMs)
  const backed = plan.bit < lockBit ? shareOf(heard.now, plan.bit + lockBit, heard.nodes).ppm : 0
  const nodes = Math.max(heard.nodes, heard.now.length)
  return { ready: readinessOf(plan, heard).ready, backedPpm: backed, nodes }
}

/** What one node says of eras in its census: those it supports, and those it calls locked in. */
export function eraBitsOf(
  states: readonly EraState[],
  memory: EraMemory,
  at: { readonly nowMs: number; readonly supports: (era: string) => boolean }
): number {
  let bits = 0
  for (const { plan, phase, begunMs } of states) {
    const isHeard = begunMs !== null && at.nowMs < begunMs + echoMs
    if (phase === 'cancelled' || (phase === 'active' && !isHeard)) continue
    if (at.supports(plan.name)) bits |= 1 << plan.bit
    const backs = memory.eras.some((kept) => kept.plan.name === plan.name && kept.backs)
    if (backs && plan.bit < lockBit) bits |= 1 << (plan.bit + lockBit)
  }
  return bits >>> 0
}
