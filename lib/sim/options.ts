import type { Tiers } from '../crowd/bands.ts'
import type { Policy } from '../records/authority/policy.ts'
import type { Evidence } from '../records/evidence/evidence.ts'
import type { Effect } from './fate.ts'
import type { Lie } from './liars.ts'

export interface WorldOptions {
  /** A whole number from 0 to 2³² − 1. */
  readonly seed: number
  readonly nodes: number
  readonly policy: Policy
  /** Share of nodes that fail in a bake although nothing is wrong with a release, in ppm. */
  readonly basePpm: number
  readonly effect: Effect
  /** Share of the nodes that are switched off for half of each day, in ppm. */
  readonly offlinePpm?: number
  /** A share of the nodes was switched off for a month, and comes back after the release. */
  readonly away?: Away | null
  /** Leaves, normal and critical nodes, by any common measure; absent: all are leaves. */
  readonly tiers?: Tiers
  /** A share of the nodes is cut off from the others for a time. */
  readonly partition?: Partition | null
  /** Reporters who do not say what happened. */
  readonly lie?: Lie | null
  /** Shadows that do not pass; absent: all do, for what breaks under load is not seen in one. */
  readonly shadows?: ShadowFate | null
  /** Asks every node at every event, as real ones are: the same story, and slow. */
  readonly asksAll?: boolean
  /** Longest time that is played, in ms of the world. */
  readonly limitMs?: number
  /** Hears every statement as it is said. */
  readonly onSaid?: (evidence: Evidence) => void
}

/** So many nodes, in ppm, whose shadow fails, as their start does, or that cannot look at all. */
export interface ShadowFate {
  readonly sharePpm: number
  readonly how: 'failed' | 'unable'
}

/** So many nodes, in ppm, and when they are back, in ms after the release. */
export interface Away {
  readonly sharePpm: number
  readonly backMs: number
}

/** A cut through the fleet: how many are on the smaller side, from when and for how long, in ms. */
export interface Partition {
  readonly sharePpm: number
  readonly fromMs: number
  readonly forMs: number
}
