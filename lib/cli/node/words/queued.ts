import type { QueuedView } from '../../../node/views.ts'
import { escapeText } from '../../frame/text.ts'

/** A release that waits for the end of a rollout, in one line. */
export function queuedText({ release, label, text }: QueuedView): string {
  return `${escapeText(label)}  ${release.slice(0, 8)}  ${escapeText(text)}`
}
