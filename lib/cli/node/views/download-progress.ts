import { SECOND, formatSize } from '../../../core/base/units.ts'
import type { FetchView } from '../../../daemon/node/views/views.ts'
import { pluralize, escapeText } from '../../../core/base/format-text.ts'
import { formatDuration } from '../../../core/base/quantities.ts'

/** Formats progress as `4.5 MB of 12.3 MB by patch, 1.2 MB/s from 3 peers, 7 s left`. */
export function formatDownloadProgress(view: FetchView): string {
  const { route, bytes, bytesNeeded, rate, peers, msLeft } = view
  if (route === 'index') return `choosing a download method, ${pluralize(peers, 'peer')} asked`
  const sizes = `${formatSize(bytes)} of ${formatSize(bytesNeeded)}`
  const progress = `${sizes} by ${routeNames[route] ?? escapeText(route)}`
  const from = pluralize(peers, 'peer')
  if (bytes >= bytesNeeded) return `${progress}: downloaded, unpacking`
  if (msLeft === null) return `${progress}, ${from} asked, stalled`
  const left = formatDuration(Math.ceil(msLeft / SECOND) * SECOND)
  return `${progress}, ${formatSize(rate)}/s from ${from}, ${left} left`
}

const routeNames: Readonly<Partial<Record<string, string>>> = {
  chain: 'patches',
  solid: 'solid stream',
  core: 'source'
}
