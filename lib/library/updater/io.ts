import type { Clock } from '../../core/base/ports.ts'
import type { ReleaseInfo } from '../subscribe/subscribe-types.ts'
import type { UpdaterState } from './state.ts'
import type { CheckResult, UpdaterEvent, UpdaterOptions } from './types.ts'
import type { VersionStore } from './version-store.ts'

/**
 * How a process ends, as far as it can tell itself. `error` is an exit code other than 0, and
 * `closed-output` an uncaught EPIPE after the reader of its output has left.
 */
export type ProcessEnd = 'ok' | 'error' | 'crash' | 'closed-output'

export type ExitListener = (end: ProcessEnd, exitCode?: number) => void

/** What the updater needs from its machine besides a disk. A simulation replaces it. */
export interface UpdaterIo {
  /** Its timers keep the process alive. */
  readonly clock: Clock
  /** Its timers do not. */
  readonly idleClock: Clock
  /** Letters and digits that no other process has. */
  readonly processName: string
  /** File operations that finish before they return, for an exiting process. They never throw. */
  readonly atExit: {
    list(path: string): readonly string[]
    rename(from: string, to: string): void
    write(path: string, text: string): boolean
    append(path: string, text: string): void
  }
  /**
   * Calls `listener` when the process exits, and also at a crash that the process survives. Replaces
   * the earlier listener with this key.
   */
  onExit(key: string, listener: ExitListener): void
  /**
   * Calls `listener` if the process is told to stop, by a signal that the app handles or, with
   * `always`, by any. Returns a function that ends the watch.
   */
  onInterrupt(listener: () => void, always: boolean): () => void
  /** When the machine was started, in unix ms. */
  bootedMs(): number
  link(link: string, target: string): Promise<void>
  openSession(deps: SessionDeps): Promise<OnlineSession>
  /** Starts a process that looks for an update and outlives this one. Never throws. */
  updateDetached(options: UpdaterOptions): void
  /** Ends this process, and starts the program again. */
  readonly relaunch: () => Promise<void>
}

/** One period online. */
export interface OnlineSession {
  check(signal: AbortSignal): Promise<CheckResult>
  poll(state: UpdaterState, signal: AbortSignal): Promise<CheckResult>
  download(release: ReleaseInfo, signal: AbortSignal): Promise<void>
  /** The release that may be downloaded ahead of its turn and is not yet, or null. */
  readonly upcoming: ReleaseInfo | null
  prefetch(release: ReleaseInfo, signal: AbortSignal): Promise<void>
  /** Tells the peers of a pause, so that no rollout waits for this installation. */
  announceHold(signal: AbortSignal): Promise<void>
  /** Whether the channel has any release, also one that cannot be installed here. */
  hasReleases(): boolean
  close(): Promise<void>
}

export interface SessionDeps {
  readonly io: UpdaterIo
  readonly store: VersionStore
  readonly options: UpdaterOptions
  readonly emit: (event: UpdaterEvent) => void
  /** Whether a stored pause is set aside, because the app cannot start without a fix. */
  readonly ignoresPause?: () => boolean
}
