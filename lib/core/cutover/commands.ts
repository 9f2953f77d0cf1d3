/**
 * The work that the upgrade state machine asks the daemon to do. An op is one numbered upgrade attempt, a
 * slot (`a` or `b`) holds one app process, and a `gen` is one folder of app data.
 */

import type { QuarantineReason } from '../records/journal-line.ts'
import type { Pair, Pointer, ReleaseName } from '../records/current-pointer.ts'
import type { Reason } from './failure-reasons.ts'
import type { SlotName, Verdicts, HandoverPlan } from './state.ts'

interface OpCommand<Tag> {
  readonly tag: Tag
  readonly op: number
  readonly release: ReleaseName
}

/** `from` is the version being replaced; null for a first install. */
interface UpgradeCommand<Tag, From = Pair | null> extends OpCommand<Tag> {
  readonly from: From
}

/**
 * Side effects requested by the cutover state machine. All are idempotent, because recovery repeats
 * them. In the comments below, an arrow leads to the events that answer a command.
 */
export type Command =
  /** Check disk space for the artifact → `preflighted`, `failed` */
  | OpCommand<'preflight'>
  /** Download into `tmp/<op>` → `fetched`, `no-source`, `failed` */
  | OpCommand<'fetch'>
  /** Check file hashes and the tree digest on disk → `verified`, `hash-differs`, `failed` */
  | OpCommand<'verify'>
  /** Move `tmp/<op>` to `versions/<release>` → `placed`, `failed` */
  | OpCommand<'place'>
  /** Validate `ota.json`, write the run spec, queue seeding → `prepared`, `failed` */
  | UpgradeCommand<'prepare'>
  /** Copy the live state if needed → `snapshot-taken`, `unavailable`, `failed` */
  | UpgradeCommand<'snapshot'>
  /** Migrate and check the copy → `rehearsed`, `retry-later`, `unavailable`, `failed` */
  | UpgradeCommand<'rehearse'>
  /** Run the release in a sandbox on the copy → `shadow-ready`, then `shadowed`; `failed` */
  | (UpgradeCommand<'shadow'> & Pick<HandoverPlan, 'shadow' | 'egress'>)
  /** Stop the shadow and delete the copies. Neither this nor the stopped work replies. */
  | { readonly tag: 'end-shadow'; readonly op: number }
  /** Migrate the live state while it has no writer → `sealed`, `failed` */
  | UpgradeCommand<'migrate', Pair>
  /** Migrate the state of `from` down for `to` → `sealed`, `failed` */
  | (UpgradeCommand<'down', Pair> & { readonly to: Pair })
  /** Re-evaluate the guards → `confirmed`, `withhold`, `halted` */
  | OpCommand<'confirm'>
  /** Run the release's `release` command → `release-command-done`, `failed` */
  | (OpCommand<'release-command'> & { readonly gen: string })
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
  | {
      readonly tag: 'route'
      readonly slot: SlotName | null
      /** Start the workers although the main process has not passed its probe. */
      readonly isUnready?: true
    }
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
      readonly what: 'stuck' | 'returned' | 'kept' | 'blocked'
      readonly release: ReleaseName
    }

export interface Report extends OpCommand<'report'> {
  /** Only `failed` with `why: 'own'` counts against the release. */
  readonly result: 'committed' | 'failed' | 'undone' | 'dropped' | 'shadowed' | 'blocked'
  readonly why: QuarantineReason | null
  readonly reason: Reason | null
  /** Pre-install check results; null if there was no pre-install check. */
  readonly verdicts: Verdicts | null
  /** Set if the op was a baseline restart rather than an upgrade. */
  readonly again?: true
  /** Set if the failure has recurred within the op, so that it needs no second attempt. */
  readonly isConfirmed?: true
}
