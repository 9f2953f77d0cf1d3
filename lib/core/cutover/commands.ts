import type { QuarantineReason } from '../records/journal-line.ts'
import type { Pair, Pointer, ReleaseName } from '../records/current-pointer.ts'
import type { Reason } from './failure-reasons.ts'
import type { CheckRequirement, SlotName, Verdicts } from './state.ts'

/**
 * Side effects requested by the cutover state machine. All are idempotent, because recovery repeats
 * them. The events that answer a command follow the arrow.
 */
export type Command =
  /** Check disk space for the artifact → `preflighted`, `failed` */
  | { readonly tag: 'preflight'; readonly op: number; readonly release: ReleaseName }
  /** Download into `tmp/<op>` → `fetched`, `no-source`, `failed` */
  | { readonly tag: 'fetch'; readonly op: number; readonly release: ReleaseName }
  /** Check file hashes and the tree digest on disk → `verified`, `hash-differs`, `failed` */
  | { readonly tag: 'verify'; readonly op: number; readonly release: ReleaseName }
  /** Move `tmp/<op>` to `versions/<release>` → `placed`, `failed` */
  | { readonly tag: 'place'; readonly op: number; readonly release: ReleaseName }
  /** Validate `ota.json`, write the run spec, queue seeding → `prepared`, `failed` */
  | {
      readonly tag: 'prepare'
      readonly op: number
      readonly release: ReleaseName
      readonly from: Pair | null
    }
  /** Copy the live state if needed → `snapshot-taken`, `unavailable`, `failed` */
  | {
      readonly tag: 'snapshot'
      readonly op: number
      readonly release: ReleaseName
      readonly from: Pair | null
    }
  /** Migrate and check the copy → `rehearsed`, `retry-later`, `unavailable`, `failed` */
  | {
      readonly tag: 'rehearse'
      readonly op: number
      readonly release: ReleaseName
      readonly from: Pair | null
    }
  /** Run the release in a sandbox on the copy → `shadow-ready`, then `shadowed`; `failed` */
  | {
      readonly tag: 'shadow'
      readonly op: number
      readonly release: ReleaseName
      readonly from: Pair | null
      readonly shadow: CheckRequirement
      readonly egress: CheckRequirement
    }
  /** Stop the shadow and delete the copies. Neither this nor the stopped work replies. */
  | { readonly tag: 'end-shadow'; readonly op: number }
  /** Migrate the live state while it has no writer → `sealed`, `failed` */
  | {
      readonly tag: 'migrate'
      readonly op: number
      readonly release: ReleaseName
      readonly from: Pair
    }
  /** Migrate the state of `from` down for `to` → `sealed`, `failed` */
  | {
      readonly tag: 'down'
      readonly op: number
      readonly release: ReleaseName
      readonly from: Pair
      readonly to: Pair
    }
  /** Re-evaluate the guards → `confirmed`, `withhold`, `halted` */
  | { readonly tag: 'confirm'; readonly op: number; readonly release: ReleaseName }
  /** Run the release's `release` command → `release-command-done`, `failed` */
  | {
      readonly tag: 'release-command'
      readonly op: number
      readonly release: ReleaseName
      readonly gen: string
    }
  /** Start a process in a free slot → `healthy`, `start-timeout`, `start-failed`, `exited` */
  | {
      readonly tag: 'start'
      readonly slot: SlotName
      readonly release: ReleaseName
      readonly gen: string
      readonly restart: boolean
      /** `wait`: load, but do not serve or take the lock until `takeover`. */
      readonly mode: 'live' | 'wait'
    }
  /** Stop accepting and release the lock, but keep running → `released`, `release-timeout` */
  | { readonly tag: 'release'; readonly slot: SlotName }
  /** Become the active process → `primary`, `takeover-timeout` */
  | { readonly tag: 'takeover'; readonly slot: SlotName }
  /** Become the active process again → `primary`, `takeover-timeout` */
  | { readonly tag: 'resume'; readonly slot: SlotName }
  /** Replace the parameters of `before` with those of `release` → `primary`, `refused` */
  | {
      readonly tag: 'update-params'
      readonly slot: SlotName
      readonly release: ReleaseName
      readonly gen: string
      readonly before: ReleaseName
    }
  /** Set whether the launcher restarts the process after an exit. No reply. */
  | { readonly tag: 'keep'; readonly slot: SlotName; readonly restart: boolean }
  /** Route new connections to the slot; null queues them. No reply. */
  | { readonly tag: 'route'; readonly slot: SlotName | null }
  /** Make the launcher fail over to `to` if `on` exits. No reply. */
  | { readonly tag: 'arm'; readonly on: SlotName; readonly to: SlotName }
  | { readonly tag: 'disarm' }
  /** Stop the process, optionally draining it first → `ended` */
  | { readonly tag: 'end'; readonly slot: SlotName; readonly drain: boolean }
  /** Replace `current` → `flipped`, `flip-failed` */
  | { readonly tag: 'flip'; readonly pointer: Pointer }
  /** Report the result of an op or shadow run, for evidence and operators. No reply. */
  | Report
  /** Remove all other versions, with their state copies and cores. No reply. */
  | { readonly tag: 'gc'; readonly keep: readonly ReleaseName[] }
  /** Remove `tmp/<op>`. No reply. */
  | { readonly tag: 'discard'; readonly op: number }
  /** Alert the operator. No reply. */
  | {
      readonly tag: 'alarm'
      readonly what: 'stuck' | 'kept' | 'blocked'
      readonly release: ReleaseName
    }

export interface Report {
  readonly tag: 'report'
  readonly op: number
  readonly release: ReleaseName
  /** Only `failed` with `why: 'own'` counts against the release. */
  readonly result: 'committed' | 'failed' | 'undone' | 'dropped' | 'shadowed' | 'blocked'
  readonly why: QuarantineReason | null
  readonly reason: Reason | null
  /** Rehearsal results; null if there was no rehearsal. */
  readonly verdicts: Verdicts | null
  /** Set if the op was a control restart rather than an upgrade. */
  readonly again?: true
}
