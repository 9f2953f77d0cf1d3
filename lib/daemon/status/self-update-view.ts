import type { ReleaseView, StatusView } from '../node/views/views.ts'

/** The `self` field of the status response. */
export interface SelfUpdateView {
  /** The self-update home. Operator commands work on it with `--home`. */
  readonly home: string
  /** Name of the network, null while it is not known. */
  readonly network: string | null
  /** Null while the daemon from the installed package runs. */
  readonly running: ReleaseView | null
  /** The upgrade state, with the same values as for an app. */
  readonly state: string
  readonly next: ReleaseView | null
  readonly quarantine: StatusView['quarantine']
  /** The error that stopped self-update, if any. */
  readonly fault: string | null
}

/** `packaged` is the release id that stands for the daemon from the installed package. */
export function selfUpdateView(home: string, packaged: string, status: StatusView): SelfUpdateView {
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
