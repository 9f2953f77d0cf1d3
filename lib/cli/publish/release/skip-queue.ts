import type { KnownRelease } from '../../../core/trust/state/known-statement.ts'
import { toShortZ32 } from '../../../core/trust/z32.ts'

/** What a release was made from, which decides how it can be made again. */
export type ReleaseOrigin = 'files' | 'request' | 'rollback'

/** Says how to end the rollout that a release is queued behind. */
export function skipQueueHint(origin: ReleaseOrigin, { id }: KnownRelease): string {
  const flag = `--supersedes ${toShortZ32(id)}`
  if (origin === 'rollback') return `to skip the queue, run: ota-publish abort ${toShortZ32(id)}`
  return origin === 'files'
    ? `to skip the queue, repeat this command with ${flag}`
    : `to skip the queue, repeat the command that drafted it with ${flag}`
}
