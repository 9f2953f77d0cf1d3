import type { Ground } from '../grounds/switch-rule.ts'
import type { ReleaseName } from '../records/current-pointer.ts'
import type { Reason } from './failure-reasons.ts'
import type { GroupFacts, HandoverPlan, ProcessFinding, SlotName, Verdict } from './state.ts'
import type { ProcessFacts } from '../blame/process-rows.ts'

/**
 * Inputs of the state machine that upgrades the app: results of its commands, events of the app's processes,
 * and requests of the fleet or the operator. `op` numbers an upgrade attempt, and an event with an outdated
 * number is ignored. A slot (`a` or `b`) holds one app process, and `live` is the installed release's slot.
 */
export type Event =
  /** Download the release and make it ready to install. */
  | { readonly tag: 'set-target'; readonly release: ReleaseName; readonly kind: string }
  | { readonly tag: 'preflighted'; readonly op: number }
  | { readonly tag: 'fetched'; readonly op: number }
  | { readonly tag: 'no-source'; readonly op: number }
  | { readonly tag: 'verified'; readonly op: number }
  | { readonly tag: 'hash-differs'; readonly op: number }
  | { readonly tag: 'placed'; readonly op: number }
  | { readonly tag: 'prepared'; readonly op: number; readonly plan: HandoverPlan }
  | { readonly tag: 'failed'; readonly op: number; readonly reason: Reason }
  /** Install the release that is ready. With `isShadowed`, the last shadow run's result stands. */
  | {
      readonly tag: 'upgrade'
      readonly release: ReleaseName
      /** Null only if the release replaces no other, as in a restart or a scratch run. */
      readonly ground: Ground | null
      readonly isShadowed?: boolean
    }
  /** Restart the running release as a baseline node. */
  | { readonly tag: 'restart' }
  /** Run the release in a shadow without installing it. */
  | { readonly tag: 'shadow'; readonly release: ReleaseName }
  | { readonly tag: 'snapshot-taken'; readonly op: number }
  /** `pauseMs`: duration of the migration, during which the app could not write. */
  | { readonly tag: 'rehearsed'; readonly op: number; readonly pauseMs?: number }
  /** A hook asked to be retried. */
  | { readonly tag: 'retry-later'; readonly op: number }
  | {
      readonly tag: 'unavailable'
      readonly op: number
      readonly what: 'snapshot' | 'rehearse'
    }
  /** The shadow is ready and measurement begins. */
  | { readonly tag: 'shadow-ready'; readonly op: number }
  | {
      readonly tag: 'shadowed'
      readonly op: number
      readonly shadow: Exclude<Verdict, 'fail'>
      /** After `fail`, the handover needs a person's approval. */
      readonly egress: Verdict
      /** Time from start to healthy, if known. */
      readonly readyMs?: number
    }
  /** A generation is complete on disk; no pointer references it yet. */
  | { readonly tag: 'sealed'; readonly op: number; readonly gen: string }
  | {
      readonly tag: 'confirmed'
      readonly op: number
      /** Downtime may exceed the release's limit. */
      readonly mayPause?: boolean
      /** The rollout is immediate, so checks that are only preferred are left out. */
      readonly skipsChecks?: boolean
      /** The memory or a port is not enough for two versions at once. */
      readonly mustStopFirst?: boolean
      /** The release has a `release` command that has not succeeded in this op. */
      readonly needsReleaseCommand?: boolean
    }
  | { readonly tag: 'release-command-done'; readonly op: number }
  | { readonly tag: 'withhold'; readonly release: ReleaseName }
  | { readonly tag: 'healthy'; readonly slot: SlotName }
  | ({ readonly tag: 'unhealthy'; readonly slot: SlotName } & FailureCause)
  /** `isExternal`: the service has its own manager, so the node cannot see whether it is starting. */
  | ({
      readonly tag: 'start-timeout'
      readonly slot: SlotName
      readonly isExternal?: true
      /** The timeout is the operator's own. */
      readonly isOperatorLimit?: true
      /** The app answers, but refuses the probe's request. */
      readonly isProbeRejected?: true
    } & FailureCause)
  | { readonly tag: 'start-failed'; readonly slot: SlotName; readonly reason: Reason }
  | ({
      readonly tag: 'exited'
      readonly slot: SlotName
      readonly restarting: boolean
      /** A healthy process exited with 0, so it is restarted and has not failed. */
      readonly isPlanned?: true
    } & FailureCause)
  | { readonly tag: 'ended'; readonly slot: SlotName }
  | {
      readonly tag: 'process-finding'
      /** The slot that was live when the processes were observed, and its release. */
      readonly live: SlotName
      readonly release: ReleaseName
      readonly finding: ProcessFinding | undefined
      readonly facts: Partial<
        Pick<ProcessFacts, 'isRecent' | 'loggedConnectionError' | 'hasHostFault'>
      >
    }
  | {
      readonly tag: 'traffic'
      readonly live: SlotName
      /** Most clients are on the replaced version, or have only just left it. */
      readonly isAwaited: boolean
      /** Some clients leave the replaced version only when it is stopped. */
      readonly needsSignal: boolean
    }
  /** `hasBegun` is false while the downtime is put off for long requests, and true once it begins. */
  | { readonly tag: 'pause'; readonly hasBegun: boolean }
  /** The process missed two watchdog heartbeats. */
  | { readonly tag: 'watchdog'; readonly slot: SlotName }
  /** The process exceeded its own memory limit; `exited` follows. */
  | { readonly tag: 'over-limit'; readonly slot: SlotName }
  /** The process was killed because the host ran out of memory; `exited` follows. */
  | { readonly tag: 'starved'; readonly slot: SlotName }
  /** The process has loaded and is waiting for the lock. */
  | { readonly tag: 'loaded'; readonly slot: SlotName }
  | { readonly tag: 'released'; readonly slot: SlotName }
  | { readonly tag: 'release-timeout'; readonly slot: SlotName }
  | { readonly tag: 'primary'; readonly slot: SlotName }
  | { readonly tag: 'takeover-timeout'; readonly slot: SlotName }
  /** The process rejected new parameters or timed out, and keeps the old ones. */
  | { readonly tag: 'refused'; readonly slot: SlotName }
  | { readonly tag: 'flipped'; readonly seq: number }
  | { readonly tag: 'flip-failed'; readonly seq: number; readonly reason: Reason }
  | { readonly tag: 'halted'; readonly release: ReleaseName; readonly why: 'halted' | 'aborted' }
  | {
      readonly tag: 'fleet-rollback'
      readonly release: ReleaseName
      readonly atMs: number
      readonly why: 'halted' | 'aborted'
    }
  | {
      readonly tag: 'resume'
      readonly release: ReleaseName
      readonly by: string
      /** The resume is newer than this node's failures with the release, so it tries again. */
      readonly retries?: boolean
    }
  | { readonly tag: 'completed'; readonly release: ReleaseName }
  | { readonly tag: 'superseded'; readonly release: ReleaseName }
  | { readonly tag: 'hold'; readonly on: boolean }
  /** Releases below a floor, the signers' minimum version. `forbiddenTargets` were also aborted. */
  | {
      readonly tag: 'floor'
      readonly noRollbackTo: readonly ReleaseName[]
      readonly forbiddenTargets?: readonly ReleaseName[]
    }
  /** Releases that an active era forbids. The app stops until another release is installed. */
  | { readonly tag: 'suspend'; readonly releases: readonly ReleaseName[] }
  /** `acceptLoss`: data written since the handover may be left behind. */
  | {
      readonly tag: 'rollback'
      readonly acceptLoss?: boolean
      /** The release whose canary analysis has no result, and may get another attempt. */
      readonly underAnalysis?: ReleaseName | null
    }
  | { readonly tag: 'keep' }
  /** Remove the previous version now, making rollback impossible. */
  | { readonly tag: 'forget' }
  | { readonly tag: 'clear'; readonly release: ReleaseName }
  /** Operator approval, which also lifts a `host` quarantine. */
  | { readonly tag: 'apply'; readonly release: ReleaseName }
  /** The plan allows one retry of a first failure, or (`isRepaired`) the host has been repaired. */
  | { readonly tag: 'retry'; readonly release: ReleaseName; readonly isRepaired?: boolean }
  | ({ readonly tag: 'analysis'; readonly release: ReleaseName } & AnalysisAction)
  /** Another node has become the canary of this unproven release, so this one rolls back and waits. */
  | { readonly tag: 'replaced'; readonly release: ReleaseName }
  /** The app's settings differ from those with which it last failed. */
  | { readonly tag: 'reconfigured'; readonly isByOperator?: boolean }
  /** The installed release runs with other settings than the configured ones. */
  | {
      readonly tag: 'apply-settings'
      readonly plan: Pick<HandoverPlan, 'handover' | 'warmMs' | 'level' | 'split' | 'maxPauseMs'>
      readonly mustStopFirst: boolean
      /** Somebody has asked for a restart, and waits for it. */
      readonly isManual?: boolean
    }
  /** The app has files of its own, so the release must not run beside another version. */
  | { readonly tag: 'own-files'; readonly release: ReleaseName; readonly maxPauseMs: number | null }
  /** A node has reported that the release works. */
  | { readonly tag: 'worked-elsewhere'; readonly release: ReleaseName }
  /** The release's start converts the data, which its predecessor on this node then cannot read. */
  | { readonly tag: 'conversion'; readonly release: ReleaseName }
  /** The node knows its rollback limits and its cluster again, so it can judge repeated machine crashes. */
  | { readonly tag: 'machine-test' }
  | GroupEvent
  | { readonly tag: 'tick' }
  /** A first install has missed its start timeout, but its process is working. */
  | { readonly tag: 'still-starting' }
  /** The operator ends the wait for a late first install. */
  | { readonly tag: 'start-again' }

/** Events that follow from the health of the other members, under `maxUnavailable`. */
export type GroupEvent =
  | { readonly tag: 'group'; readonly group: GroupFacts | null }
  /** The pending failure of a trial now causes a rollback. */
  | { readonly tag: 'roll-back-trial' }
  /** The scheduled rollback is due now. */
  | { readonly tag: 'hasten-rollback' }
  /** The app gets its connections and workers before it has passed its probe. */
  | { readonly tag: 'route-unready' }

const loggedTags: Readonly<Partial<Record<Event['tag'], string>>> = {
  'set-target': 'want',
  upgrade: 'go',
  'fleet-rollback': 'undo',
  suspend: 'park',
  'snapshot-taken': 'snapped'
}

/** An event's name in the log, which programs read. */
export function loggedTag({ tag }: Event): string {
  return loggedTags[tag] ?? tag
}

/** What a diagnosis has found out about a failed process. */
interface FailureCause {
  /** The host fault that explains the failure. */
  readonly fault?: Reason
  /** Its last output says that it cannot reach another service. */
  readonly loggedConnectionError?: true
}

/** A request of the canary analysis. */
type AnalysisAction =
  /** Keep the old version running for a traffic split. */
  | { readonly action: 'keep-warm'; readonly forMs: number }
  /** Roll back without blaming the release. `isCutOff`: the node has lost all peers, and cannot ask for a turn. */
  | { readonly action: 'roll-back'; readonly isCutOff?: boolean }
  /** Record the result for a release that has been rolled back. */
  | {
      readonly action: 'quarantine'
      readonly reason: 'regression' | 'inconclusive' | 'cut-off'
      /** Whether the fleet has completed the release, which the rollbacks have erased here. */
      readonly isCompleted?: boolean
    }

/** Events from an app process. */
export type SlotEvent = Extract<Event, { slot: SlotName }>

/** Events from the fleet or the operator. */
export type ExternalEvent = Extract<
  Event,
  {
    tag:
      | 'halted'
      | 'fleet-rollback'
      | 'resume'
      | 'worked-elsewhere'
      | 'conversion'
      | 'completed'
      | 'superseded'
      | 'hold'
      | 'floor'
      | 'rollback'
      | 'keep'
      | 'clear'
      | 'apply'
      | 'retry'
  }
>
