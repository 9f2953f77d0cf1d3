import type { ReleaseView, StatusView } from '../../../node/views.ts'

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
