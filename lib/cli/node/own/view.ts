import type { ReleaseView, StatusView } from '../../../node/views.ts'
import { escapeText } from '../../frame/text.ts'

/** The daemon as an app of its own network, as `status` of the node tells it. */
export interface OwnView {
  /** Home of that network: every word of an operator works there too, with `--home`. */
  readonly home: string
  /** Name of the network, null while it is not known. */
  readonly network: string | null
  /** Null: the installed daemon runs. */
  readonly running: ReleaseView | null
  /** State of its upgrade, as of an app. */
  readonly state: string
  readonly next: ReleaseView | null
  readonly quarantine: StatusView['quarantine']
  /** Why this network is not followed, in words; null: it is. */
  readonly fault: string | null
}

/** `packaged`: name of the daemon that was installed. */
export function ownView(home: string, packaged: string, status: StatusView): OwnView {
  const { name, running, state, next, quarantine } = status
  const isInstalled = running?.release === packaged
  return {
    home,
    network: name,
    running: isInstalled ? null : running,
    state,
    next,
    quarantine,
    fault: null
  }
}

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
