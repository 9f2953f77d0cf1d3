import { amount, escapeText } from '../../frame/text.ts'
import { formatTime } from '../../../host/date-time.ts'
import type { BehindView } from '../fleet/behind.ts'

/** What the fleet runs that this node does not, and how to get it. */
export function behindLine({ release, label, sinceMs, by }: BehindView): string {
  const id = release.slice(0, 8)
  const what = `${escapeText(label)}  ${id} is out since ${formatTime(sinceMs)}`
  const next = `see ota-node why ${id}, or take it: ota-node apply ${id}`
  return `${what}, say ${amount(by, 'peer')}; ${next}`
}
