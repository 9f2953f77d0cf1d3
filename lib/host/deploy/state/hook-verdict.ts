import type { LocalHooks } from '../spec/runspec.ts'
import type { ProcessExit } from '../../system/run-bounded.ts'

/**
 * `retry` asks for a later attempt. In `failed`, `number` is the exit code if it signals a
 * permanent failure.
 */
export type HookVerdict =
  | { readonly tag: 'done' }
  /** The hook is not implemented; only some dialects have a code for this. */
  | { readonly tag: 'absent' }
  | { readonly tag: 'retry' }
  | { readonly tag: 'failed'; readonly number: number | null; readonly text: string }

const RETRY = 75
const MENDER_RETRY = 21
const COSMOVISOR = { absent: 1, failed: 30, retry: 31 }

/**
 * Interprets a hook's exit. Any unknown code is a failure, and Upswell has no code for "skip". An operator's
 * hook may also use the exit codes of Cosmovisor or Mender, which `dialect` selects.
 */
export function interpretHookExit(
  end: ProcessExit,
  dialect: LocalHooks['dialect'] = 'upswell'
): HookVerdict {
  const { exit } = end
  if (end.timedOut) return failed('timed out')
  if (end.overflowed) return failed('exceeded the output limit')
  if (exit === null) return failed(`killed by ${end.signal ?? 'a signal'}`)
  if (dialect === 'cosmovisor') {
    if (exit === COSMOVISOR.absent) return { tag: 'absent' }
    if (exit === COSMOVISOR.retry) return { tag: 'retry' }
  }
  if (exit === RETRY || (dialect === 'mender' && exit === MENDER_RETRY)) return { tag: 'retry' }
  if (exit === 0) {
    return end.hasResult === false ? failed('exited with code 0 but no result') : { tag: 'done' }
  }
  // The sysexits codes, apart from 75, are permanent failures.
  const isPermanent = exit >= 64 && exit <= 78
  return { tag: 'failed', number: isPermanent ? exit : null, text: `exited with code ${exit}` }
}

function failed(text: string): HookVerdict {
  return { tag: 'failed', number: null, text }
}
