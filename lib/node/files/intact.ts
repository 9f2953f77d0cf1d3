import type { Code } from '../../base/codes.ts'
import type { Clock } from '../../base/ports.ts'
import { MINUTE } from '../../base/units.ts'
import { inBackground } from '../../base/life.ts'
import type { NodeParts } from '../ports.ts'

/** The app and the network come first after a start. */
const waitMs = MINUTE

export interface IntactParts {
  readonly verify: NodeParts['verify']
  /** Name of the release that runs now, or null. */
  readonly runs: () => string | null
  readonly alarm: (code: Code, text: string) => void
}

/**
 * Looks once in the life of a daemon whether the files of what runs are still what was signed; they
 * may have been changed since they were placed. The returned function ends it.
 */
export function lookAtFiles(clock: Clock, { verify, runs, alarm }: IntactParts): () => void {
  const look = async (): Promise<void> => {
    const release = runs()
    const reason = release === null ? null : await verify?.(release)
    if (release === null || reason !== 'tree-rule' || runs() !== release) return
    alarm('HASH_MISMATCH', `files of release ${release.slice(0, 8)} are not what was signed`)
  }
  return clock.after(waitMs, () => void look().catch(inBackground))
}
