/** Public types of `upswell/updater`. */
// oxlint-disable-next-line typescript/triple-slash-reference -- a user's project may lack this library
/// <reference lib="esnext.disposable" preserve="true" />
import type {
  FailureCause,
  Notices,
  ReleaseInfo,
  ReleaseNotes,
  SubscribeOptions,
  SubscriptionEventOf
} from '../subscribe/subscribe-types.ts'

/** An installed version. */
export interface Version {
  /** The release id; null for the bundled version. */
  readonly id: string | null
  readonly label: string
  /** The absolute path of its folder. */
  readonly path: string
  /** The release's notes, if it has any. */
  readonly notes?: string
  /** The notes of the releases between the version before it and this one, newest first, if any. */
  readonly passedOver?: readonly ReleaseNotes[]
}

/** `reason` is a sentence for display. */
export type CheckResult = Notices &
  (
    | { readonly status: 'up-to-date' | 'offline'; readonly release: null; readonly reason: string }
    | {
        readonly status: 'available' | 'not-your-turn'
        readonly release: ReleaseInfo
        /** The notes of the releases between the installed version and `release`, newest first, if any. */
        readonly passedOver?: readonly ReleaseNotes[]
        readonly reason: string
      }
  )

export interface CheckOptions extends SubscribeOptions {
  /** The label of the release that the program was installed from; an alternative to `running`, and the default of `installer`. */
  readonly version?: string
  /** How long to wait for peers. Default: 10 seconds. */
  readonly timeoutMs?: number
}

export interface UpdaterOptions extends CheckOptions {
  /** A folder shipped with the program, used until a release is installed. Never modified. */
  readonly bundled?: string
  /**
   * `true`, the default, stays online until `close`. `false` goes online only when asked.
   * `'detached'` leaves that to a separate process, so that the program can exit at any time.
   */
  readonly background?: boolean | 'detached'
  /** The time between detached checks. Default: a minute for a new version, doubling to an hour. */
  readonly intervalMs?: number
  /** Acts as `pause()` or `resume()` before the start uses the network. Default: as last chosen. */
  readonly paused?: boolean
  /** Checks a download before it is staged. Throw or return false to fail the release. */
  readonly validate?: (version: Version) => unknown
  /** Ends the program and starts it again, in place of what `restart` does by default. */
  readonly relaunch?: () => unknown
}

export interface UpdateOptions {
  /** Overrides the updater's `timeoutMs`. */
  readonly timeoutMs?: number
  /** Interrupts the download after this long; the next call resumes it. Default: no limit. */
  readonly downloadMs?: number
}

export type UpdaterEvent =
  /** A restart or `apply()` would switch to `version`. */
  | {
      readonly tag: 'update'
      readonly version: Version
      readonly rollback: boolean
      readonly required?: Notices['required']
    }
  | SubscriptionEventOf<'progress'>
  /** A download, a validation or background work failed. The app is unaffected. */
  | { readonly tag: 'error'; readonly error: Error }

/** The result of `notices()` has changed. A new listener also gets the notices that exist. */
export interface NoticeEvent extends Notices {
  readonly tag: 'notice'
}

export interface Updater extends AsyncDisposable {
  /** The version this process should run. Only `apply` changes it. */
  readonly current: Version
  /** The version that a restart or `apply` would switch to, or null. */
  readonly next: Version | null
  /** The `file:` URL of a file in the current version, for `import()`. */
  url(file: string): string
  /** Confirms that the current version works. If it crashes first, the next start rolls back. */
  confirm(): Promise<void>
  /**
   * Marks the current version as failed. `next` becomes the version before it, if there is one. The
   * signers can read `message` if failures are shared; see `shareFailures`.
   */
  fail(cause?: FailureCause, message?: unknown): Promise<void>
  /**
   * Switches to `next` without a restart, or returns false. Load it, then call `confirm`. Like `fail`,
   * it rejects if the folder cannot be written.
   */
  apply(): Promise<boolean>
  /** Closes the updater, ends the program and starts it again, which then runs `next` if there is one. */
  restart(): Promise<void>
  /** Records a reading of `errors` or of a plan's metric. Throws `USAGE` for an invalid name. */
  metric(name: string, value: number): void
  /** Asks peers for an update, without downloading it. */
  check(options?: Pick<UpdateOptions, 'timeoutMs'>): Promise<CheckResult>
  /** Like `check`, but also downloads an available release, which then becomes `next`. */
  update(options?: UpdateOptions): Promise<CheckResult>
  /** Whether traffic is paused. */
  readonly paused: boolean
  /**
   * Ends all traffic of the installation, uploads included, until `resume`. The pause outlasts a
   * restart. A version that has been downloaded can still be applied.
   */
  pause(): Promise<void>
  /** Ends a pause. An interrupted download continues where it stopped. */
  resume(): Promise<void>
  /**
   * Passes over a release, by default `next`, without reporting a failure. Returns false if there is
   * none, if it is in use already, or if an update is required.
   */
  skip(id?: string | null): Promise<boolean>
  /** Offers the skipped releases again. */
  unskip(): Promise<void>
  /** Adds a listener. Returns a function that removes it. */
  on<T extends UpdaterEvent['tag']>(
    tag: T,
    listener: (event: Extract<UpdaterEvent, { readonly tag: T }>) => void
  ): () => void
  /** Whether an update is required, or cannot run here, as of the last check. Works offline. */
  notices(): Notices
  /** Adds a listener for changes of `notices()`. Returns a function that removes it. */
  onNotice(listener: (event: NoticeEvent) => void): () => void
  /** Leaves the network and releases the version's folder. Idempotent. */
  close(): Promise<void>
}
