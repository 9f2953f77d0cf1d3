import { PPM } from '../base/units.ts'
import type { Rollout } from '../crowd/rollouts.ts'
import { inBakeOf } from '../crowd/sets/room.ts'
import type { Measured } from '../rollout/decide/input.ts'
import { marginBuckets } from '../rollout/gate/ladder.ts'
import { metricsOf } from '../rollout/plan/extras.ts'
import { chance, draws } from './dice.ts'
import type { ShadowFate } from './options.ts'

/** What the new release does to the nodes that run it; `times` multiplies the failure rate. */
export type Effect =
  | { readonly tag: 'none' }
  /** Where a group is named, only its machines are struck. */
  | { readonly tag: 'crash'; readonly times: number; readonly group?: number }
  /** It answers so many per cent later, and fails no more often. */
  | { readonly tag: 'latency'; readonly percent: number }
  /** Nothing is wrong with it: whatever is started fails more often, by so many ppm. */
  | { readonly tag: 'restart'; readonly addPpm: number }

/** Machines are of eight groups, by a draw: their label `group` says which, from 1 on. */
const groups = 8

function groupOf(seed: number, node: number): number {
  return 1 + Math.floor(groups * chance(seed, node, draws.group, 0))
}

/** What a machine is called, for a plan that divides the fleet by labels. */
export function labelsOf(seed: number, node: number): Readonly<Record<string, string>> {
  return { group: String(groupOf(seed, node)) }
}

/** A failure to come: when, and in which bake of which stage. */
export interface Failure {
  readonly atMs: number
  readonly stage: number
  readonly bake: number
}

export const never: Failure = { atMs: Infinity, stage: 0, bake: 0 }

export function earlier(a: Failure, b: Failure): Failure {
  return b.atMs < a.atMs ? b : a
}

/** Four even draws have a deviation of 0.58: five buckets are ten per cent. */
const noiseBuckets = 8.7

/** A stage that is held is watched for as many further bakes before it stalls. */
const bakesMax = 4

/**
 * Who fails and when. In each bake of its stage a node fails with the base rate, on new nodes times
 * the effect, at an even age within the window that the bake waits for. A stage that is held bakes
 * on, and fails on; the old version fails anew in each stage a node is control of. All by hash of
 * the seed.
 */
export class Fate {
  readonly #seed: number
  readonly #rollout: Rollout
  readonly #old: number
  readonly #fresh: number
  /** What a start alone adds, of either version. */
  readonly #added: number
  readonly #group: number | null
  readonly #metrics: number
  readonly #slower: number
  readonly #isStill: (stage: number) => boolean
  readonly #shadows: ShadowFate | null

  constructor(
    seed: number,
    rollout: Rollout,
    how: {
      readonly basePpm: number
      readonly effect: Effect
      readonly shadows?: ShadowFate | null
      /** Whether a stage is the one that bakes or holds now. */
      readonly isStill: (stage: number) => boolean
    }
  ) {
    this.#seed = seed
    this.#rollout = rollout
    this.#old = how.basePpm / PPM
    this.#added = how.effect.tag === 'restart' ? how.effect.addPpm / PPM : 0
    const times = how.effect.tag === 'crash' ? how.effect.times : 1
    this.#fresh = Math.min(1, this.#old * times + this.#added)
    this.#group = how.effect.tag === 'crash' ? (how.effect.group ?? null) : null
    this.#isStill = how.isStill
    this.#shadows = how.shadows ?? null
    this.#metrics = metricsOf(rollout.policy)?.length ?? 0
    const { effect } = how
    this.#slower = effect.tag === 'latency' ? marginBuckets(Math.round(effect.percent * 10)) : 0
  }

  /** When the new version fails here. Each try is drawn anew. */
  newFails(
    node: number,
    { stage, tries, nowMs }: { readonly stage: number; readonly tries: number; nowMs: number }
  ): Failure {
    // what does not even start in a shadow does not start in earnest
    if (this.shadow(node) === 'fail') return { atMs: nowMs, stage, bake: 0 }
    const isStruck = this.#group === null || this.#group === groupOf(this.#seed, node)
    const rate = isStruck ? this.#fresh : this.#old
    return this.#fails(node, rate, { stage, nowMs, which: draws.fails, round: tries })
  }

  /** When the old version fails on a control that enrols now. */
  oldFails(node: number, stage: number, nowMs: number): Failure {
    return this.#fails(node, this.#old, { stage, nowMs, which: draws.old, round: stage })
  }

  /** When the old version fails for having been started anew on a control. */
  restartFails(node: number, stage: number, nowMs: number): Failure {
    return this.#fails(node, this.#added, { stage, nowMs, which: draws.restart, round: stage })
  }

  /** A failure of a further bake comes to pass only where there is one. */
  happens({ stage, bake, atMs }: Failure): boolean {
    return atMs < Infinity && (bake === 0 || this.#isStill(stage))
  }

  /** What the metrics of the policy say here; the first is the one that an effect slows. */
  measured(node: number, isNew: boolean): Measured | null {
    if (this.#metrics === 0) return null
    // a node differs from itself by some ten per cent from one hour to the next
    const buckets = Array.from({ length: this.#metrics }, (_, metric) => {
      let noise = -2
      for (let i = 0; i < 4; i++) noise += chance(this.#seed, node, draws.noise, 4 * metric + i)
      return Math.round(noise * noiseBuckets) + (isNew && metric === 0 ? this.#slower : 0)
    })
    return { before: (1 << this.#metrics) - 1, buckets }
  }

  /** How a shadow of the new version ends here. */
  shadow(node: number): 'ok' | 'fail' | 'unable' {
    if (this.#shadows === null) return 'ok'
    const { sharePpm, how } = this.#shadows
    if (chance(this.#seed, node, draws.shadow, 0) * PPM >= sharePpm) return 'ok'
    return how === 'failed' ? 'fail' : 'unable'
  }

  /** A shadow is started like a version, and watched for the time that the plan grants it. */
  shadowMs(node: number): number {
    return this.startMs(node, 0) + this.#rollout.policy.time.shadowMs
  }

  /** The bytes come in one to sixty seconds, whenever they are asked for. */
  fetchMs(node: number, starts: number): number {
    return 1_000 + 59_000 * chance(this.#seed, node, draws.fetch, starts)
  }

  /** The new version starts in two to twenty seconds. */
  startMs(node: number, starts: number): number {
    return 2_000 + 18_000 * chance(this.#seed, node, draws.start, starts)
  }

  #fails(
    node: number,
    rate: number,
    it: {
      readonly stage: number
      readonly nowMs: number
      readonly which: number
      readonly round: number
    }
  ): Failure {
    const { stage, nowMs, which, round } = it
    const { bands } = this.#rollout
    const band = bands.list[stage - 1]
    const isOnce = bands.small || band === undefined
    for (let bake = 0; bake < (isOnce ? 1 : bakesMax); bake++) {
      const draw = round + 1_000 * bake
      if (chance(this.#seed, node, which, draw) >= rate) continue
      const age = this.#windowMs(stage) * chance(this.#seed, node, which + 1, draw)
      return { atMs: nowMs + bake * (band?.bakeMs ?? 0) + age, stage, bake }
    }
    return never
  }

  #windowMs(stage: number): number {
    const { bands, policy } = this.#rollout
    const { checkpointsMs } = policy.gate
    const band = bands.list[stage - 1]
    const last = bands.small || band === undefined ? 2 : inBakeOf(this.#rollout, band.bakeMs)
    return checkpointsMs[last - 1] ?? 0
  }
}
