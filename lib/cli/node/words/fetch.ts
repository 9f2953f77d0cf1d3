import { SECOND, formatSize } from '../../../base/units.ts'
import type { FetchView } from '../../../node/views.ts'
import { amount, escapeText } from '../../frame/text.ts'
import { formatDuration } from '../../frame/units.ts'

/** How far a fetch is, as `4.5 MB of 12.3 MB by patch, 1.2 MB/s from 3 peers, 7 s left`. */
export function fetchText(view: FetchView): string {
  const { route, bytes, bytesNeeded, rate, peers, msLeft } = view
  if (route === 'index') return `looking for the cheapest way, ${amount(peers, 'peer')} asked`
  const all = `${formatSize(bytes)} of ${formatSize(bytesNeeded)}`
  const how = `${all} by ${ways[route] ?? escapeText(route)}`
  const from = amount(peers, 'peer')
  if (bytes >= bytesNeeded) return `${how}: all here, its files are made`
  if (msLeft === null) return `${how}, ${from} asked, and nothing comes now`
  const left = formatDuration(Math.ceil(msLeft / SECOND) * SECOND)
  return `${how}, ${formatSize(rate)}/s from ${from}, ${left} left`
}

const ways: Readonly<Partial<Record<string, string>>> = {
  chain: 'patches',
  solid: 'solid stream',
  core: 'source'
}
