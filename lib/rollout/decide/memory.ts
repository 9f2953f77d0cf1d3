import type { Arm } from '../../crowd/bands.ts'
import type { Cause, Metric } from '../../records/evidence/evidence.ts'
import type { Quiet } from '../say/absence.ts'

/** Where a rollout stands, as far as this node sees. */
export type Phase =
  | 'waiting'
  | 'shadow'
  | 'filling'
  | 'baking'
  | 'hold'
  | 'pending-halt'
  | 'halted'
  | 'stalled'
  | 'completed'
  | 'ended'

/** One enrolment of this node, published or not. */
export interface Mine {
  readonly arm: Arm
  readonly stage: number
  readonly stratum: number
  readonly enrolMs: number
  /** It is one of the reporters that were drawn. */
  readonly speaks: boolean
  /** Sequence number of its last statement; 0 after the enrolment. */
  readonly seq: number
  /** It failed, or left its arm: nothing more is said. */
  readonly over: boolean
  /** A control that first starts anew what it runs; its age counts from then, here once known. */
  readonly restarts?: true
  readonly sinceMs?: number
  /** It keeps what it would say: a hold may call up twice as many reporters. */
  readonly reserve?: boolean
  /** Metrics with data from before the enrolment, and what was measured at the end of the bake. */
  readonly dataMask?: number
  readonly metrics?: readonly Metric[]
  /** How it failed, while that is kept and not said. */
  readonly failed?: { readonly cause: Cause; readonly tries: number }
}

/** Since when a rollout stands still here. */
export interface Stood {
  readonly sinceMs: number
  /** People stopped it: afterwards the stage bakes from zero, it does not go on where it was. */
  readonly byPeople: boolean
}

/** What this node knows of one rollout under one resume number. */
export interface Run {
  readonly resume: number
  readonly phase: Phase
  /** Entry of the plan that is filling or baking, from 1; 0 before. */
  readonly stage: number
  readonly seenMs: number
  /** Local start of the stage; jitter counts from it. */
  readonly startMs: number
  readonly bakeMs: number | null
  readonly bakeTimes: 1 | 2
  readonly enrolledAtBake: number
  /** The evidence holds: entered at its bound, left below a third of it. */
  readonly held: boolean
  readonly heldSinceMs: number | null
  /** The rollout stands still, by a brake, a pause, or because nothing fresh is heard. */
  readonly stood?: Stood | null
  /** End of the last brake or pause in this stage: from there it bakes again. */
  readonly lapsedMs?: number | null
  /** Open membership: when the evidence first held this release; it does so for a day in all. */
  readonly openHeldMs?: number
  /** Nobody could shadow: the first node goes alone. */
  readonly solo: boolean
  /** No shadow passed before the first stage opened; that stays true of the rollout. */
  readonly unchecked?: boolean
  /** What this node found in its own shadow is said, or was not asked for any more. */
  readonly toldShadow?: boolean
  /** It was away: follows the majority, is counted nowhere. */
  readonly away: boolean
  readonly crossedMs: number | null
  readonly haltStage: number | null
  /** When the halt or abort was learned; the take-back counts from it. */
  readonly learnedMs: number | null
  readonly mine: readonly Mine[]
  /** Largest stage a verdict was said for, and the last word. */
  readonly saidStage: number
  readonly saidWord: 'none' | 'widen-to' | 'halted' | 'completed'
  /** Plan small: since when this node finds itself next; since when others were first in order. */
  readonly nextMs: number | null
  readonly front: Readonly<Record<string, number>>
  readonly late: readonly string[]
  /** Plan small: deadlines are doubled after a stall without a failure. */
  readonly doubled: boolean
  /** Reporters of the stage are called up: it has held for one bake. */
  readonly calledUp?: boolean
  /** A failed try that waits for its one retry. */
  readonly failedMs: number | null
  readonly failedTries: number
}

/** Plain JSON, journaled whenever it changes; the same object is returned while nothing does. */
export interface RolloutMemory {
  readonly v: 1
  /** By the hex of the release id. */
  readonly runs: Readonly<Record<string, Run>>
  readonly census: CensusMemory | null
  /** Releases whose abort was learned, with the time. */
  readonly aborted: Readonly<Record<string, number>>
  /** The last word about eras; null or absent: none is ahead. */
  readonly eraWord?: EraWordMemory | null
}

export interface EraWordMemory {
  /** Hex of the anchor, and the ten minutes it is for. */
  readonly anchor: string
  readonly interval: number
  readonly dueMs: number
  /** Anchors it was said for in this interval. */
  readonly told: readonly string[]
}

export interface CensusMemory extends Quiet {
  /** Hex of the anchor, and the interval it was said in. */
  readonly anchor: string
  readonly interval: number
  /** A new anchor is answered after a drawn delay. */
  readonly dueMs: number
  readonly said: boolean
  /** Anchors it was said for in this interval. */
  readonly told: readonly string[]
}

export const emptyMemory: RolloutMemory = { v: 1, runs: {}, census: null, aborted: {} }
