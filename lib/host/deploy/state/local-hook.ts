import type { LocalApp } from '../spec/runspec.ts'
import { systemPath } from '../../sandbox/jail/system-mounts.ts'
import { runBounded } from '../../system/run-bounded.ts'
import type { FailureRecorder } from '../diagnostics/failure-store.ts'
import { interpretHookExit } from './hook-verdict.ts'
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

/**
 * Runs the operator's hook outside the jail, with a clean environment. Records a failure. Returns
 * true if it succeeded or is not configured.
 */
export async function runLocalHook(
  { local, log, failures }: LocalHookDeps,
  when: 'before' | 'after',
  { op, release, from, state }: VersionChange
): Promise<boolean> {
  const { hooks } = local()
  const argv = hooks[when]
  if (argv === null) return true
  const { LANG = 'C.UTF-8' } = process.env
  const env = { OTA_OP: String(op), OTA_RELEASE: release, OTA_FROM_RELEASE: from }
  const { end, output } = await runBounded(argv, {
    cwd: '/',
    env: { PATH: systemPath, LANG, ...env, OTA_STATE_DIR: state },
    timeMs: hooks.timeoutMs
  })
  const verdict = interpretHookExit(end, hooks.dialect)
  if (verdict.tag === 'done' || verdict.tag === 'absent') return true
  const text = verdict.tag === 'retry' ? 'asked to be retried later' : verdict.text
  const exitCode = end.exit
  log?.('hook-failed', { when, tag: verdict.tag, text, output, exitCode })
  const message = `[hooks] ${when}: ${text}`
  failures?.record({ release, source: 'hook', message, exitCode, output })
  return false
}
