import type { LocalApp, LocalHooks } from '../spec/runspec.ts'
import { systemPath } from '../../sandbox/jail/system-mounts.ts'
import { runBounded } from '../../system/run-bounded.ts'
import type { FailureRecorder } from '../diagnostics/failure-store.ts'
import { interpretHookExit, type HookVerdict } from './hook-verdict.ts'
import type { StopRequest } from '../../../core/cutover/guard/stop-request.ts'
import type { UpgradeOutcome } from '../../../core/cutover/upgrade-outcome.ts'
import type { Argv } from '../../../core/records/ota-json/types.ts'
import type { Log } from '../../../core/base/ports.ts'

export interface LocalHookDeps {
  readonly local: () => LocalApp
  readonly log?: Log
  readonly failures?: FailureRecorder
}

export interface VersionChange {
  readonly op: number
  readonly release: string
  /** Empty for a first install. */
  readonly from: string
  /** The folder of the state before the change. */
  readonly state: string
  /** For `hooks.idle`: the folder with the files of `release`. */
  readonly tree?: string
  /** Only `hooks.idle` is asked about anything but an upgrade. */
  readonly reason?: StopRequest['reason']
  /** The hook will run again for this change. */
  readonly isCheckOnly?: boolean
  /** For `hooks.finally`. */
  readonly outcome?: UpgradeOutcome
}

type HookResult = HookVerdict & {
  readonly exitCode: number | null
  readonly output: string
  readonly isTimeout: boolean
}

export interface HookCall extends Pick<LocalHooks, 'dialect' | 'timeoutMs'> {
  readonly when: 'available' | 'idle' | 'before' | 'after' | 'finally'
  readonly argv: Argv
  readonly env: Readonly<Record<string, string>>
  readonly signal?: AbortSignal
}

let runningHooks = 0

/** Whether this process is running one of the operator's hooks. */
export function isHookRunning(): boolean {
  return runningHooks > 0
}

/** Runs one of the operator's hooks outside the jail, with a clean environment. Logs a failure. */
export async function callHook(
  { when, argv, env, dialect, timeoutMs, signal }: HookCall,
  log?: Log
): Promise<HookResult> {
  const { LANG = 'C.UTF-8' } = process.env
  runningHooks++
  const { end, output } = await runBounded(argv, {
    cwd: '/',
    env: { PATH: systemPath, LANG, ...env },
    timeMs: timeoutMs,
    ...(signal && { signal })
  }).finally(() => runningHooks--)
  const verdict = interpretHookExit(end, dialect)
  const exitCode = end.exit
  // That is how a program such as `test` says no.
  const isAnswer = when === 'idle' && exitCode === 1
  const result = { ...verdict, exitCode, output, isTimeout: end.timedOut }
  if (!isAnswer && signal?.aborted !== true) logHookFailure(log, when, result)
  return result
}

export function logHookFailure(
  log: Log | undefined,
  when: HookCall['when'],
  result: HookResult
): void {
  if (result.tag !== 'failed') return
  const { tag, text, output, exitCode } = result
  log?.('hook-failed', { when, tag, text, output, exitCode })
}

/** Runs a hook around a version change. */
export async function callLocalHook(
  { local, log }: LocalHookDeps,
  when: Exclude<HookCall['when'], 'available'>,
  { op, release, from, state, tree, reason = 'upgrade', isCheckOnly, outcome }: VersionChange,
  signal?: AbortSignal
): Promise<HookResult> {
  const { hooks } = local()
  const argv = hooks[when] ?? null
  if (argv === null) return { tag: 'absent', exitCode: null, output: '', isTimeout: false }
  const env = {
    OTA_OP: String(op),
    OTA_RELEASE: release,
    OTA_FROM_RELEASE: from,
    OTA_STATE_DIR: state,
    ...(when === 'idle' && { OTA_REASON: reason }),
    ...(tree !== undefined && { OTA_RELEASE_DIR: tree }),
    ...(isCheckOnly && { OTA_CHECK_ONLY: '1' }),
    ...(outcome && { OTA_OUTCOME: outcome })
  }
  const dialect = when === 'idle' || when === 'finally' ? 'upswell' : hooks.dialect
  return await callHook({ ...hooks, dialect, when, argv, env, ...(signal && { signal }) }, log)
}

/** Returns whether there was a failure to record. Once a handover has begun, a retry code is one. */
export function recordHookFailure(
  { log, failures }: LocalHookDeps,
  when: 'before' | 'after',
  { release }: VersionChange,
  result: HookResult
): boolean {
  if (result.tag === 'done' || result.tag === 'absent') return false
  const text = result.tag === 'retry' ? 'asked to be retried later' : result.text
  const { tag, exitCode, output } = result
  if (tag === 'retry') log?.('hook-failed', { when, tag, text, output, exitCode })
  const message = `[hooks] ${when}: ${text}`
  failures?.record({ release, source: 'hook', message, exitCode, output })
  return true
}

/** Runs a hook during a handover. Returns true if it succeeded or is not configured. */
export async function runLocalHook(
  deps: LocalHookDeps,
  when: 'before' | 'after',
  change: VersionChange
): Promise<boolean> {
  return !recordHookFailure(deps, when, change, await callLocalHook(deps, when, change))
}
