import type { QueuedView } from '../../../node/status/views.ts'
import { escapeText } from '../../../base/format-text.ts'

/** Formats a release that is waiting for another rollout to finish. */
export function formatQueuedRelease({ release, label, text }: QueuedView): string {
  return `${escapeText(label)}  ${release.slice(0, 8)}  ${escapeText(text)}`
}
