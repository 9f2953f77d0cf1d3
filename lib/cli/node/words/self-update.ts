import type { ReleaseView } from '../../../node/views.ts'
import { escapeText } from '../../frame/text.ts'
import type { OwnView } from '../own/view.ts'

/** Rows of `status`. */
export function ownRows(view: OwnView): readonly (readonly [string, string])[] {
  const { home, network, running, state, next, quarantine, fault } = view
  if (fault !== null) return [['daemon', `its own network is not followed: ${escapeText(fault)}`]]
  const from = network === null ? 'its own network' : `network ${escapeText(network)}`
  const what = running === null ? 'as installed' : named(running)
  const doing = state === 'idle' ? '' : `, ${state}`
  const goal = next === null ? '' : `, next ${named(next)}`
  const rows: (readonly [string, string])[] = [['daemon', `${what}, from ${from}${doing}${goal}`]]
  for (const { release, why, code } of quarantine) {
    rows.push(['', `quarantine ${release.slice(0, 8)} ${why}, ${code}`])
  }
  rows.push(['', `more: ota-node status --home ${escapeText(home)}`])
  return rows
}

function named({ label, release }: ReleaseView): string {
  return `${escapeText(label)} ${release.slice(0, 8)}`
}
