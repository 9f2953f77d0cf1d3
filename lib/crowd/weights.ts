import { toHex, type Bytes } from '../base/bytes.ts'
import { PPM } from '../base/units.ts'
import { stageOf } from './bands.ts'
import { placeOf, type U64 } from './draws.ts'
import { lagIn, type Rollout } from './rollouts.ts'
import type { PoolSeat } from './sets/seats.ts'

/** A reporting key and the seat it has. */
export interface Seated {
  readonly key: Bytes
  readonly seat: PoolSeat
}

interface Heavy {
  readonly hex: string
  readonly weight: number
  readonly u: U64
  /** The stage of its place; 0: only the end of the rollout reaches it. */
  readonly stage: number
}

/** Whether a node weighs more than the mean of its fleet: only such a one ever waits for it. */
export function isHeavy(weight: number, all: Sum): boolean {
  return weight * all.nodes > all.weight
}

/** All weight that sits, and on how many nodes; counted once per list. */
export function weightOfAll(seated: readonly Seated[]): Sum {
  const held = sums.get(seated)
  if (held !== undefined) return held
  const weight = seated.reduce((all, { seat }) => all + (seat.weight ?? 1), 0)
  const sum = { weight, nodes: seated.length }
  sums.set(seated, sum)
  return sum
}

interface Sum {
  readonly weight: number
  readonly nodes: number
}

const sums = new WeakMap<readonly Seated[], Sum>()

/**
 * Who waits longer than its place because of its weight, by hex, and for which stage; Infinity: for
 * the end of the rollout. In the order of their places heavy nodes take what the light ones leave
 * of the share of all weight that a stage may reach, so that a tenth of the nodes is never half of
 * what hangs on the fleet. Of nodes that weigh alike none waits (docs/gate.md §3).
 */
export function heldByWeight(
  rollout: Rollout,
  seated: readonly Seated[]
): ReadonlyMap<string, number> {
  const byRollout = waits.get(seated) ?? new Map<string, ReadonlyMap<string, number>>()
  waits.set(seated, byRollout)
  const held = byRollout.get(rollout.hex) ?? waitingFor(rollout, seated)
  byRollout.set(rollout.hex, held)
  return held
}

const waits = new WeakMap<readonly Seated[], Map<string, ReadonlyMap<string, number>>>()

function waitingFor(rollout: Rollout, seated: readonly Seated[]): ReadonlyMap<string, number> {
  const all = weightOfAll(seated)
  const out = new Map<string, number>()
  const heavies: Heavy[] = []
  const lights = new Map<number, number>()
  for (const { key, seat } of seated) {
    const { weight = 1 } = seat
    const u = placeOf(rollout.lottery.seed, key)
    const stage = stageOf(rollout.bands, { u, who: 0, lag: lagIn(rollout, seat) }) ?? 0
    if (isHeavy(weight, all)) heavies.push({ hex: toHex(key), weight, u, stage })
    else lights.set(stage, (lights.get(stage) ?? 0) + weight)
  }
  heavies.sort((a, b) => (a.u < b.u ? -1 : a.u > b.u ? 1 : a.hex < b.hex ? -1 : 1))
  let load = 0
  let waiting: readonly Heavy[] = []
  for (const { stage, who, reachPpm } of rollout.bands.list) {
    if (who === 1) continue
    load += lights.get(stage) ?? 0
    const asking = [...waiting, ...heavies.filter((one) => one.stage === stage)]
    waiting = asking.filter((one) => {
      if ((load + one.weight) * PPM > all.weight * reachPpm) return true
      load += one.weight
      if (one.stage !== stage) out.set(one.hex, stage)
      return false
    })
  }
  for (const { hex } of waiting) out.set(hex, Infinity)
  return out
}
