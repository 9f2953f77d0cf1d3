import type { ReleaseView } from '../../../daemon/node/status/views.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import type { SelfUpdateView } from '../../../daemon/self-update/status.ts'

/** Formats the self-update rows of `status`. */
export function selfUpdateRows(view: SelfUpdateView): readonly (readonly [string, string])[] {
  const { home, network, running, state, next, quarantine, fault } = view
  if (fault !== null) return [['daemon', `self-update is not working: ${escapeText(fault)}`]]
  const from = network === null ? 'the self-update network' : `network ${escapeText(network)}`
  const version = running === null ? 'as installed' : formatRelease(running)
  const stateText = state === 'idle' ? '' : `, ${state}`
  const nextText = next === null ? '' : `, next ${formatRelease(next)}`
  const rows: (readonly [string, string])[] = [
    ['daemon', `${version}, from ${from}${stateText}${nextText}`]
  ]
  for (const { release, why, code } of quarantine) {
    rows.push(['', `quarantine ${release.slice(0, 8)} ${why}, ${code}`])
  }
  rows.push(['', `more: ota-node status --home ${escapeText(home)}`])
  return rows
}

function formatRelease({ label, release }: ReleaseView): string {
  return `${escapeText(label)} ${release.slice(0, 8)}`
}
