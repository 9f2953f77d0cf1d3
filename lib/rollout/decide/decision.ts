import type { Bytes } from '../../base/bytes.ts'
import type { Code } from '../../base/codes.ts'
import type { Reading } from '../../crowd/sets/verdicts.ts'
import type { EvidenceDraft } from '../../records/evidence/evidence.ts'
import type { Phase, RolloutMemory } from './memory.ts'

/** What the node does next. */
export type Act =
  | { readonly tag: 'wait'; readonly untilMs: number | null }
  | { readonly tag: 'fetch'; readonly release: Bytes }
  /** Try it beside what runs, and report; nothing is cut over. */
  | { readonly tag: 'shadow'; readonly release: Bytes }
  /** Start what runs anew, as a control of the release. */
  | { readonly tag: 'restart'; readonly release: Bytes }
  /** `first`: nothing is installed, own checks only, in no arm. */
  | { readonly tag: 'upgrade'; readonly release: Bytes; readonly first: boolean }
  | {
      readonly tag: 'undo'
      readonly release: Bytes
      readonly atMs: number
      readonly why: 'halted' | 'aborted'
    }

/** Names of the conditions in the fixed order in which `why` shows them. */
export const conditionOrder = [
  'trust',
  'signatures',
  'draw',
  'order',
  'equal',
  'quarantine',
  'abort',
  'floor',
  'pause',
  'brake',
  'queue',
  'attestations',
  'votes',
  'endorsement',
  'platform',
  'channel',
  'selector',
  'requirements',
  'barrier',
  'dead-end',
  'policy',
  'era',
  'level',
  'hold',
  'pin',
  'window',
  'consent',
  'weight',
  'tier',
  'place',
  'shadow',
  'gate',
  'jitter',
  'space',
  'ready'
] as const

export type ConditionId = (typeof conditionOrder)[number]

/** One line of `why`: met, not met, or not reached yet. */
export interface Condition {
  readonly id: ConditionId
  readonly ok: boolean | null
  readonly text: string
  readonly have?: number
  readonly need?: number
  /** Of an unmet one, where its id alone does not say it. */
  readonly code?: Code
}

/** Where a rollout is, for status and watch. */
export interface RolloutView {
  readonly release: Bytes | null
  readonly resume: number
  readonly phase: Phase | 'none'
  readonly stage: number
  readonly stages: number
  /** Share of the fleet that the stage reaches, in ppm; plan small: of members on the release. */
  readonly widthPpm: number
  readonly small: boolean
  readonly treated: number
  readonly controls: number
  /** Treated and controls that failed. */
  readonly failures: number
  readonly controlsFailed: number
  readonly good: number
  /** Nodes with a census at most three hours old. */
  readonly members: number
  /** Evidence value E of "worse than tolerated"; 1 says nothing, 100 halts. */
  readonly e: number
  readonly reading: Reading
  readonly reasons: readonly string[]
  /** Releases that wait behind this one. */
  readonly queued: readonly Bytes[]
}

export interface Decision {
  readonly memory: RolloutMemory
  readonly act: Act
  /** When to ask again at the latest, whatever `act` is; null: only at an event. */
  readonly untilMs: number | null
  /** Releases that nobody may start: halted by the fleet or aborted. */
  readonly halted: readonly Bytes[]
  /** Releases whose rollout is completed in the fleet. */
  readonly completed: readonly Bytes[]
  /** To be signed, put into the own pool and published; each once per memory. */
  readonly say: readonly EvidenceDraft[]
  /** Release that the conditions are about, or null. */
  readonly about: Bytes | null
  /** Made when first read, from the evidence of that moment: read it before the next event. */
  readonly conditions: readonly Condition[]
  /** As `conditions`. */
  readonly view: RolloutView
}
