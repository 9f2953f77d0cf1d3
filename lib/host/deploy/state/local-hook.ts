import type { LocalApp, LocalHooks } from '../spec/runspec.ts'
import { systemPath } from '../../sandbox/jail/system-mounts.ts'
import { runBounded } from '../../system/run-bounded.ts'
import type { FailureRecorder } from '../diagnostics/failure-store.ts'
import { interpretHookExit, type HookVerdict } from './hook-verdict.ts'
import type { Argv } from '../../../core/records/ota-json/types.ts'
import type { Log } from '../../../core/base/ports.ts'

interface LocalHookDeps {
  readonly local: () => LocalApp
  readonly log?: Log
  readonly failures?: FailureRecorder
}

interface VersionChange {
  readonly op: number
  readonly release: string
  /** Empty for a first install. */
  readonly from: string
  /** The folder of the state before the change. */
  readonly state: string
}

export interface HookCall extends Pick<LocalHooks, 'dialect' | 'timeoutMs'> {
  readonly when: 'available' | 'before' | 'after'
  readonly argv: Argv
  readonly env: Readonly<Record<string, string>>
  readonly signal?: AbortSignal
}

/** Runs one of the operator's hooks outside the jail, with a clean environment. Logs a failure. */
export async function callHook(
  { when, argv, env, dialect, timeoutMs, signal }: HookCall,
  log?: Log
): Promise<HookVerdict & { readonly exitCode: number | null; readonly output: string }> {
  const { LANG = 'C.UTF-8' } = process.env
  const { end, output } = await runBounded(argv, {
    cwd: '/',
    env: { PATH: systemPath, LANG, ...env },
    timeMs: timeoutMs,
    ...(signal && { signal })
  })
  const verdict = interpretHookExit(end, dialect)
  const exitCode = end.exit
  if (verdict.tag === 'failed' && signal?.aborted !== true)
    log?.('hook-failed', { when, tag: verdict.tag, text: verdict.text, output, exitCode })
  return { ...verdict, exitCode, output }
}

/** Runs a hook around a version change. Records a failure. Returns true if there was none. */
export async function runLocalHook(
  { local, log, failures }: LocalHookDeps,
  when: 'before' | 'after',
  { op, release, from, state }: VersionChange
): Promise<boolean> {
  const { hooks } = local()
  const argv = hooks[when]
  if (argv === null) return true
  const env = {
    OTA_OP: String(op),
    OTA_RELEASE: release,
    OTA_FROM_RELEASE: from,
    OTA_STATE_DIR: state
  }
  const verdict = await callHook({ ...hooks, when, argv, env }, log)
  if (verdict.tag === 'done' || verdict.tag === 'absent') return true
  const text = verdict.tag === 'retry' ? 'asked to be retried later' : verdict.text
  const { tag, exitCode, output } = verdict
  if (tag === 'retry') log?.('hook-failed', { when, tag, text, output, exitCode })
  const message = `[hooks] ${when}: ${text}`
  failures?.record({ release, source: 'hook', message, exitCode, output })
  return false
}
