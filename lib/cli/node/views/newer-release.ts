import { pluralize, escapeText } from '../../../core/base/format-text.ts'
import { formatTime } from '../../../host/system/date-time.ts'
import type { BehindView } from '../../../daemon/status/newer-release.ts'

/** Describes a newer release that the fleet runs, and how to install it. */
export function formatNewerRelease({ release, label, sinceMs, by }: BehindView): string {
  const id = release.slice(0, 8)
  const summary = `${escapeText(label)}  ${id} was released ${formatTime(sinceMs)}`
  const hint = `see ota-node why ${id}, or install it: ota-node apply ${id}`
  return `${summary}, reported by ${pluralize(by, 'peer')}; ${hint}`
}
