/**
 * Keeps the crashes of the installed version's processes beside those of the version that it replaced, so
 * that their rates can be compared. `followVersion` starts a new record at each upgrade, restart or rollback.
 * The op is the upgrade attempt, and its trial the period after the handover in which a failure causes a
 * rollback.
 */
import { isRestartOp } from '../cutover/edges/operation.ts'
import type { CutoverState } from '../cutover/state.ts'
import * as json from '../records/json-format.ts'
import { addCrash, addRunTime, noCrashes } from './crash-rate.ts'

const instanceFormat = json.struct({
  crashes: json.array(json.struct({ afterMs: json.number, exit: json.string })),
  quietMs: json.number,
  /** It does no work, so its crashes are no measure for the next version. */
  isBroken: json.boolean
})

export const crashRecordFormat = json.struct({
  v: json.oneOf(1),
  /** The op whose trial began this record. */
  op: json.number,
  release: json.string,
  /** The trial replaced processes of the same release, as for new variables, or a rollback tests them. */
  isRestart: json.boolean,
  /** The version has failed, and could not be rolled back. */
  isStuck: json.boolean,
  ageMs: json.number,
  /** By the name and number of an instance, as in `worker.1`. */
  current: json.record(instanceFormat),
  /** Null after a first install or a rollback. */
  previous: json.nullable(json.record(instanceFormat))
})

export type CrashRecord = json.Infer<typeof crashRecordFormat>
export type InstanceRecord = json.Infer<typeof instanceFormat>

export const newInstance: InstanceRecord = { ...noCrashes, isBroken: false }

export const emptyCrashRecord: CrashRecord = {
  v: 1,
  op: 0,
  release: '',
  isRestart: false,
  isStuck: false,
  ageMs: 0,
  current: {},
  previous: null
}

/** Returns the same record unless a trial or a rollback has begun, or the version has got stuck. */
export function followVersion(
  record: CrashRecord,
  { op, pointer, failure, failedAttempt: suspected }: CutoverState
): CrashRecord {
  const fresh = { ...emptyCrashRecord, op: record.op, release: pointer?.release ?? '' }
  if (op?.state === 'trial' && (op.op !== record.op || op.release !== record.release)) {
    // The old version's crashes since the first attempt came from an outage, and are not usual.
    const isRetry = suspected?.release === op.release && record.isRestart && !isRestartOp(op)
    const previous = op.from === null ? null : isRetry ? record.previous : wholeRelease(record)
    return { ...fresh, op: op.op, isRestart: isRestartOp(op), previous }
  }
  // A trial that is repeated after a repair is not judged by the crashes before it.
  if (op?.state === 'trial' && record.isStuck) return { ...record, isStuck: false, current: {} }
  const isOtherRelease = fresh.release !== record.release
  const isRestartUndone = op?.state === 'back' && isRestartOp(op) && record.isRestart
  if (isOtherRelease || isRestartUndone) {
    const isKnown = isRestartUndone || !record.isRestart
    // While a failure is suspected, each version is compared with the old version's past.
    if (
      isOtherRelease &&
      suspected !== null &&
      (!suspected.isRollbackOver || failure?.kind === 'checking-old-version') &&
      suspected.reason !== 'baseline-bad'
    )
      return {
        ...fresh,
        isRestart: fresh.release !== suspected.release,
        previous: record.previous ?? {}
      }
    return { ...fresh, current: isKnown ? (record.previous ?? {}) : {} }
  }
  return op?.state === 'stuck' && !record.isStuck ? { ...record, isStuck: true } : record
}

/** A restart shortly before an upgrade must not hide what is usual for the release. */
function wholeRelease({ current, previous, isRestart }: CrashRecord): CrashRecord['current'] {
  if (!isRestart) return current
  const whole = { ...previous }
  for (const [key, { crashes, quietMs, isBroken }] of Object.entries(current)) {
    const earlier = whole[key]
    let history = earlier?.isBroken === false ? earlier : noCrashes
    for (const { afterMs, exit } of crashes) history = addCrash(addRunTime(history, afterMs), exit)
    whole[key] = { ...addRunTime(history, quietMs), isBroken }
  }
  return whole
}
