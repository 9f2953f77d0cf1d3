/**
 * The result of `decide`: the node's next action, the conditions behind it, and a view of the rollout. A
 * shadow is a test start without traffic. Baseline nodes stay on the old version for comparison with the
 * canaries. A ground names the rule that permits a switch of versions.
 */
import type { Bytes } from '../../base/bytes.ts'
import type { Code } from '../../base/error-codes.ts'
import type { MajorityVerdict } from '../../evidence/reports/verdict-set.ts'
import type { Ground } from '../../grounds/switch-rule.ts'
import type { EvidenceDraft } from '../../records/evidence/types.ts'
import type { QuarantineReason } from '../../records/journal-line.ts'
import type { Phase, RolloutMemory } from './memory.ts'
import type { Wait } from './wait.ts'

/**
 * Why a check has failed, where its id leaves that open. Four kinds are those of a node's reason.
 * `schema`: the release does not accept the node's data. `range`: the plan's `from` excludes the node.
 */
export type CheckKind = 'download' | 'follower-turn' | 'rolled-back' | 'egress' | 'schema' | 'range'

/** The result of one check. A failed check carries an error code. */
export interface CheckOutcome {
  readonly ok: boolean
  readonly kind?: CheckKind
  /** For a quarantine, the party at fault. */
  readonly fault?: QuarantineReason
  readonly text: string
  readonly have?: number
  readonly need?: number
  readonly code?: Code
}

export function result(ok: boolean, text: string, kind?: CheckKind): CheckOutcome {
  return ok || kind === undefined ? { ok, text } : { ok, text, kind }
}

/** The node's next action. */
export type RolloutAction =
  | { readonly tag: 'wait'; readonly untilMs: number | null }
  | { readonly tag: 'fetch'; readonly release: Bytes }
  /** Run the release in a shadow and report the result, without a cutover. */
  | { readonly tag: 'shadow'; readonly release: Bytes }
  /** Restart the running version, as a baseline node for the release. */
  | { readonly tag: 'restart'; readonly release: Bytes }
  | {
      readonly tag: 'upgrade'
      readonly release: Bytes
      readonly ground: Ground
      /** A first install, which uses local checks only and joins no arm. */
      readonly first: boolean
      /** The shadow run was done for this turn, and need not be repeated. */
      readonly isShadowed?: true
    }
  | {
      readonly tag: 'rollback'
      readonly release: Bytes
      readonly atMs: number
      readonly why: 'halted' | 'aborted'
    }

/** Condition ids in the order in which `why` lists them. */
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
  'age',
  'window',
  'consent',
  'weight',
  'tier',
  'place',
  'shadow',
  'gate',
  'jitter',
  'space',
  'ready',
  'group'
] as const

export type ConditionId = (typeof conditionOrder)[number]

/** One line of `why`. `ok` is null if the condition was not evaluated. */
export interface Condition extends Pick<CheckOutcome, 'kind' | 'fault'> {
  readonly id: ConditionId
  readonly ok: boolean | null
  readonly text: string
  readonly have?: number
  readonly need?: number
  /** The error code of an unmet condition, if its id does not imply one. */
  readonly code?: Code
}

/** The evaluated conditions, by id. */
export type ConditionResults = Partial<Record<ConditionId, Omit<Condition, 'id'>>>

/** Rollout progress as shown by `status` and `watch`. */
export interface RolloutView {
  readonly release: Bytes | null
  readonly resume: number
  readonly phase: Phase | 'none'
  readonly stage: number
  readonly stages: number
  /** Share of the fleet the stage reaches, in ppm. In a small plan, the share already upgraded. */
  readonly widthPpm: number
  readonly small: boolean
  readonly canaries: number
  /** Baseline nodes. Programs read this name and `controlsFailed` in JSON output. */
  readonly controls: number
  /** Number of failed canaries. */
  readonly failures: number
  /** Of `failures` in a small plan, those that name no symptom, as after an operator's rollback. */
  readonly rejections?: number
  readonly controlsFailed: number
  readonly good: number
  /** Of `good`, the nodes that only stayed up, without measuring traffic. */
  readonly unmeasured?: number
  /** Nodes with a census at most three hours old. */
  readonly members: number
  /** E-value for "worse than tolerated": 1 is no evidence, 100 halts by default. */
  readonly e: number
  readonly reading: MajorityVerdict
  /** What keeps it from advancing, with the cause of a stall first. Empty in the usual course of its plan. */
  readonly waits: readonly Wait[]
  /** What the plan's next step needs other than time, or null. */
  readonly next: Wait | null
  /** Set once the last node of a queue has begun, so that a suspension does not keep it from completing. */
  readonly isLastStep?: true
  /** Set while failures block an open network's rollout, which no time limit ends. */
  readonly needsSigners?: true
  /** Releases queued behind this one. */
  readonly queued: readonly Bytes[]
}

export interface Decision {
  readonly memory: RolloutMemory
  readonly act: RolloutAction
  /** The latest time to decide again, for any action. Null: only after an event. */
  readonly untilMs: number | null
  /** The decision waits for a sync with peers, which the caller should start. */
  readonly needsSync: boolean
  /** The release whose rollout is open, or null. */
  readonly live: Bytes | null
  /** The node has withdrawn from that rollout, and could not take a turn now. */
  readonly isStandingBy: boolean
  /** Another node is the only canary of that release, so this one must leave it or not start it. */
  readonly hasOtherCanary: boolean
  /** Releases that must not be started: halted by the fleet or aborted. */
  readonly halted: readonly Bytes[]
  /** Releases whose rollout is completed in the fleet. */
  readonly completed: readonly Bytes[]
  /** Evidence to sign, add to the local pool and publish. `memory` prevents duplicates. */
  readonly evidence: readonly EvidenceDraft[]
  /** The releases that the node may install. If one were dropped, it would be fetched again. */
  readonly wanted: readonly Bytes[]
  /** The release that `conditions` describes, or null. */
  readonly about: Bytes | null
  /** The ground on which the node may switch to that release once its conditions are met. */
  readonly ground?: Ground | null
  /** Computed on first access from the live pool, so read it before the next event. */
  readonly conditions: readonly Condition[]
  /** Computed lazily, like `conditions`. */
  readonly view: RolloutView
}
