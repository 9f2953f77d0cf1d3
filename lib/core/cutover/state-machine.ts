/**
 * The state machine that upgrades the app on one node. An upgrade downloads and unpacks a release,
 * tests it, hands the traffic over, watches it during a trial, and then commits it or rolls back.
 * spec/node.md lists the states. The transitions are called edges, and are in `edges/`.
 *
 * The machine is a reducer: it takes a state and an event, and returns a new state and the commands
 * to run. It does no I/O, so a test can interrupt an upgrade at any step. `state.ts` defines the
 * terms op, slot, pointer and flip.
 */
import { assert, unreachable } from '../base/assert.ts'
import { onAnalysis, onReplaced } from './edges/analysis.ts'
import { beginRestart } from './edges/baseline-restart.ts'
import {
  advanceStaging,
  dropBeforeHandover,
  onCommandFailed,
  onHalted,
  retryFetch,
  onSealed,
  beginUpgrade
} from './edges/staging.ts'
import { continueRollback, finishIfRecovered } from './edges/rollback.ts'
import { applySettings, retryWithNewSettings } from './edges/new-settings.ts'
import { onSwitchFailed, onVersionSwitched } from './edges/failed-rollback.ts'
import { onConversion } from './edges/failed-conversion.ts'
import { onGroupEvent } from './edges/group-events.ts'
import { abortHandover, onPause } from './edges/handover.ts'
import * as preInstall from './edges/pre-install-check.ts'
import { onFirstInstallEvent } from './edges/late-first-install.ts'
import { followLateWait, onProcessFinding } from './edges/late-failure.ts'
import { onSlotEvent } from './edges/slot-events.ts'
import { restoreParams, beginParamsTrial } from './edges/params-update.ts'
import { beginTrial, finishCommit, onTraffic, scheduleFlipRetry } from './edges/trial.ts'
import { suspend } from './edges/era-suspension.ts'
import {
  keepInstalled,
  onResume,
  onManualRollback,
  scheduleRollback
} from './edges/rollback-requests.ts'
import { liftedByClear, previousRetentionMs, lifted, liftedOnce } from './quarantine.ts'
import type { ReleaseName } from '../records/current-pointer.ts'
import type { Event, ExternalEvent } from './events.ts'
import type { CutoverState } from './state.ts'
import { dropPrevious, tick } from './edges/deadlines.ts'
import { versionsInUse, StepBuilder, type Step } from './step-builder.ts'
import type { UnquarantineLine } from '../records/journal-line.ts'
import { onOwnFiles } from './edges/own-files.ts'
import { followTrialClock } from './trial-clock.ts'
import { onMachineTest } from './edges/unclean-stops.ts'
import { trackHealth } from './version-health.ts'
import { endRequestedWaits, endWaitsFor, endWaitsOnAbort } from './edges/end-waits.ts'
import { watchOldVersion } from './edges/suspected-failure.ts'

/**
 * The cutover state machine's pure transition function. Returns the new state, the journal lines to
 * persist, and the commands to execute afterwards. An event that matches no edge is ignored.
 * `nowMs` is wall time.
 */
export function step(state: CutoverState, event: Event, nowMs: number): Step {
  const builder = new StepBuilder(state, nowMs)
  trackHealth(builder)
  followTrialClock(builder)
  if (!handle(builder, event)) return { ...builder.result(true), state }
  trackHealth(builder)
  followTrialClock(builder)
  followLateWait(builder)
  watchOldVersion(builder)
  endRequestedWaits(builder)
  return builder.result(false)
}

function handle(builder: StepBuilder, event: Event): boolean {
  // Era restrictions apply even when the journal is unusable.
  if (event.tag === 'suspend') return suspend(builder, event.releases)
  if (onFirstInstallEvent(builder, event)) return true
  if (event.tag === 'still-starting' || event.tag === 'start-again') return false
  if (event.tag === 'reconfigured') return retryWithNewSettings(builder, event)
  if (event.tag === 'apply-settings') return applySettings(builder, event)
  if (event.tag === 'traffic') return onTraffic(builder, event)
  if (event.tag === 'pause') return onPause(builder, event)
  if (event.tag === 'own-files') return onOwnFiles(builder, event)
  if (event.tag === 'process-finding') return onProcessFinding(builder, event)
  if (event.tag === 'analysis') return onAnalysis(builder, event)
  if (event.tag === 'machine-test') return onMachineTest(builder)
  if (event.tag === 'replaced') return onReplaced(builder, event.release)
  return event.tag === 'forget' ? forget(builder) : dispatch(builder, event)
}

/** Drops the previous version, unless an operation in progress may need it. */
function forget(builder: StepBuilder): boolean {
  const { op, pointer, pending, fault } = builder.state
  const isFree = op === null && pending === null && fault === null
  return isFree && pointer !== null && pointer.prev !== null && dropPrevious(builder)
}

type DispatchedEvent = Exclude<
  Event,
  {
    tag:
      | 'suspend'
      | 'forget'
      | 'analysis'
      | 'replaced'
      | 'machine-test'
      | 'reconfigured'
      | 'apply-settings'
      | 'process-finding'
      | 'traffic'
      | 'pause'
      | 'own-files'
      | 'still-starting'
      | 'start-again'
  }
>

function dispatch(builder: StepBuilder, event: DispatchedEvent): boolean {
  if ('slot' in event) return onSlotEvent(builder, event.slot, event)
  // oxlint-disable-next-line typescript/switch-exhaustiveness-check -- The compiler checks that `dispatchExternal` takes the rest.
  switch (event.tag) {
    case 'set-target':
      return beginUpgrade(builder, event.release, event.kind)
    case 'preflighted':
    case 'fetched':
    case 'verified':
    case 'placed':
      return advanceStaging(builder, event.op, event.tag)
    case 'prepared':
      return advanceStaging(builder, event.op, event.tag, event.plan)
    case 'no-source':
    case 'hash-differs':
      return retryFetch(builder, event.op, event.tag === 'hash-differs')
    case 'failed':
      return onCommandFailed(builder, event.op, event.reason)
    case 'withhold':
      return preInstall.withhold(builder, event.release) || stopCutover(builder, event.release)
    case 'flipped':
      return onFlipped(builder, event.seq)
    case 'flip-failed':
      return onFlipFailed(builder, event)
    case 'tick':
      return tick(builder)
    case 'upgrade':
    case 'shadow':
      return preInstall.beginTurn(builder, event)
    case 'restart':
      return beginRestart(builder)
    case 'confirmed':
      return preInstall.onConfirmed(builder, event)
    case 'snapshot-taken':
      return preInstall.onSnapshotTaken(builder, event.op)
    case 'rehearsed':
      return preInstall.onTestMigrated(builder, event.op, event.pauseMs)
    case 'retry-later':
      return preInstall.retryLater(builder, event.op)
    case 'unavailable':
      return preInstall.onUnavailable(builder, event.op, event.what)
    case 'shadow-ready':
      return preInstall.onShadowReady(builder, event.op)
    case 'shadowed':
      return preInstall.onShadowed(builder, event)
    case 'release-command-done':
      return preInstall.onReleaseCommandDone(builder, event.op)
    case 'sealed':
      return onSealed(builder, event.op, event.gen)
    case 'group':
    case 'roll-back-trial':
    case 'hasten-rollback':
    case 'route-unready':
      return onGroupEvent(builder, event)
    default:
      return dispatchExternal(builder, event)
  }
}

function dispatchExternal(builder: StepBuilder, event: ExternalEvent): boolean {
  // Never append to an unusable journal. `floor` is allowed because it is not journaled.
  if (builder.state.fault !== null && event.tag !== 'floor') return false
  switch (event.tag) {
    case 'halted': {
      const isStopped = onHalted(builder, event.release, event.why)
      return (event.why === 'aborted' && endWaitsOnAbort(builder, event.release)) || isStopped
    }
    case 'fleet-rollback':
      return scheduleRollback(builder, event)
    case 'resume':
      return onResume(builder, event)
    case 'worked-elsewhere':
      builder.set({ workedElsewhere: event.release })
      return true
    case 'conversion':
      return onConversion(builder, event.release)
    case 'completed':
      return onCompleted(builder, event.release)
    case 'superseded':
      return (
        dropBeforeHandover(builder, event.release, 'superseded') ||
        onInstalledSuperseded(builder, event.release)
      )
    case 'hold': {
      if (builder.state.held === event.on) return false
      builder.line({ tag: 'hold', on: event.on })
      if (event.on && !preInstall.withhold(builder, null)) stopCutover(builder, null)
      return true
    }
    case 'floor':
      builder.set({
        noRollbackTo: event.noRollbackTo,
        forbiddenTargets: event.forbiddenTargets ?? []
      })
      return true
    case 'rollback':
      return onManualRollback(builder, event)
    case 'keep':
      return keepInstalled(builder)
    case 'clear':
      return lift(builder, liftedByClear(builder.state, event.release))
    case 'apply': {
      // The operator is assumed to have fixed the cause of a `host` quarantine.
      const isLifted = lift(builder, lifted(builder.state, event.release, 'host', 'operator'))
      const isWaitEnded = endWaitsFor(builder, event.release)
      return preInstall.unblock(builder, event.release) || isLifted || isWaitEnded
    }
    case 'retry': {
      // A repair, such as freed disk space, lifts a `host` quarantine before its scheduled retry.
      const lines =
        event.isRepaired === true
          ? lifted(builder.state, event.release, 'host', 'retry')
          : liftedOnce(builder.state, event.release, 'plan')
      return lift(builder, lines)
    }
    default:
      return unreachable(event)
  }
}

function lift(builder: StepBuilder, lines: readonly UnquarantineLine[]): boolean {
  builder.lines(lines)
  return lines.length > 0
}

function onFlipped(builder: StepBuilder, seq: number): boolean {
  const { op, pending } = builder.state
  if (pending?.seq === seq) {
    builder.set({ pointer: pending, pending: null })
    builder.command({ tag: 'gc', keep: versionsInUse(builder.state) })
    return true
  }
  if (op?.next?.seq !== seq) return false
  if (op.state === 'cutover') (op.restarts ? beginTrial : beginParamsTrial)(builder)
  else if (op.state === 'committed') finishCommit(builder)
  else if (op.state === 'stuck') {
    onVersionSwitched(builder, op)
    finishIfRecovered(builder)
  } else {
    assert(op.state === 'back', 'only a handover, commit or rollback writes a pointer')
    builder.set({ pointer: op.next, op: { ...op, next: null, deadline: null } })
    if (!restoreParams(builder)) continueRollback(builder)
  }
  return true
}

function onFlipFailed(
  builder: StepBuilder,
  event: Extract<Event, { tag: 'flip-failed' }>
): boolean {
  const { op, pending } = builder.state
  if (pending?.seq === event.seq) {
    builder.set({ pending: null })
    return true
  }
  if (op?.next?.seq !== event.seq) return false
  if (op.state === 'cutover') abortHandover(builder, event.reason)
  else if (op.state === 'stuck') onSwitchFailed(builder, op)
  else scheduleFlipRetry(builder)
  return true
}

/** Aborts a handover that has not yet proposed a pointer. */
function stopCutover(builder: StepBuilder, release: ReleaseName | null): boolean {
  const { op } = builder.state
  if (op?.state !== 'cutover' || op.next !== null) return false
  if (release !== null && op.release !== release) return false
  abortHandover(builder, 'held')
  return true
}

function onCompleted(builder: StepBuilder, release: ReleaseName): boolean {
  const isLifted = lift(builder, liftedOnce(builder.state, release, 'completed'))
  const { pointer, lastGood } = builder.state
  if (pointer?.release !== release || lastGood === release) return isLifted
  recordRolloutEnd(builder, release, 'completed')
  return true
}

function onInstalledSuperseded(builder: StepBuilder, release: ReleaseName): boolean {
  const { pointer, gcAt } = builder.state
  if (pointer?.release !== release || pointer.prev === null || gcAt !== null) return false
  recordRolloutEnd(builder, release, 'superseded')
  return true
}

/** Starts the previous version's retention period, regardless of when the local trial ended. */
function recordRolloutEnd(
  builder: StepBuilder,
  release: ReleaseName,
  how: 'completed' | 'superseded'
): void {
  const prev = builder.state.pointer?.prev ?? null
  const gcAt = prev === null ? null : (builder.state.gcAt ?? builder.nowMs + previousRetentionMs)
  builder.line({ tag: 'completed', release, how, gcAt })
}
