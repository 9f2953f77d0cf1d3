import type { LocalHooks } from '../spec/runspec.ts'
import { systemPath } from '../../sandbox/jail/system-mounts.ts'
import { runBounded } from '../../system/run-bounded.ts'
import type { FailureInput } from '../diagnostics/failure-store.ts'
import { interpretHookExit } from './hook-verdict.ts'

/** The result of a failed operator hook. Its fields are logged as they are. */
export interface LocalHookFailure {
  readonly tag: 'retry' | 'failed'
  readonly text: string
  readonly output: string
  readonly exitCode: number | null
}

/**
 * Runs the operator's hook outside the jail, with a clean environment. Returns null if it succeeded
 * or is not configured.
 */
export async function runLocalHook(
  hooks: LocalHooks,
  when: 'before' | 'after',
  env: Readonly<Record<string, string>>
): Promise<LocalHookFailure | null> {
  const argv = hooks[when]
  if (argv === null) return null
  const { LANG = 'C.UTF-8' } = process.env
  const { end, output } = await runBounded(argv, {
    cwd: '/',
    env: { PATH: systemPath, LANG, ...env },
    timeMs: hooks.timeoutMs
  })
  const verdict = interpretHookExit(end, hooks.dialect)
  if (verdict.tag === 'done' || verdict.tag === 'absent') return null
  const text = verdict.tag === 'retry' ? 'asked to be retried later' : verdict.text
  return { tag: verdict.tag, text, output, exitCode: end.exit }
}

/** A failed hook as `status` and `why` show it. */
export function hookFailure(release: string, when: string, hook: LocalHookFailure): FailureInput {
  const { text, output, exitCode } = hook
  return { release, source: 'hook', message: `[hooks] ${when}: ${text}`, exitCode, output }
}
