import type { QueuedView } from '../../../daemon/node/status/views.ts'
import { escapeText } from '../../../core/base/format-text.ts'

/** Formats a release that is waiting for another rollout to finish. */
export function formatQueuedRelease({ release, label, text, behind }: QueuedView): string {
  const skip =
    behind === undefined
      ? ''
      : `; publishers skip the queue with --supersedes ${behind.slice(0, 8)}`
  return `${escapeText(label)}  ${release.slice(0, 8)}  ${escapeText(text)}${skip}`
}
