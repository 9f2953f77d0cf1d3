import type { Code } from '../../core/base/error-codes.ts'
import type { Clock } from '../../core/base/ports.ts'
import { MINUTE } from '../../core/base/units.ts'
import { inBackground } from '../../core/base/resource.ts'
import type { NodeDeps } from './dependencies.ts'

/** Delay that lets the app and the network start first. */
const delayMs = MINUTE

export interface IntegrityCheckDeps {
  readonly verify: NodeDeps['verify']
  /** The id of the running release, or null. */
  readonly runs: () => string | null
  readonly alarm: (code: Code, text: string) => void
}

/**
 * Checks once after startup that the running release's files still match the signed tree. Returns a
 * function that cancels the check.
 */
export function scheduleIntegrityCheck(
  clock: Clock,
  { verify, runs, alarm }: IntegrityCheckDeps
): () => void {
  const check = async (): Promise<void> => {
    const release = runs()
    const reason = release === null ? null : await verify?.(release)
    if (release === null || reason !== 'tree-rule' || runs() !== release) return
    alarm('HASH_MISMATCH', `files of release ${release.slice(0, 8)} are not what was signed`)
  }
  return clock.after(delayMs, () => void check().catch(inBackground))
}
