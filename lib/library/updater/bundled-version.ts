/**
 * Relates the bundled version, which an installer shipped and which may have only a label, to the channel's
 * releases, so that an older release never replaces it.
 */

import type { Log } from '../../core/base/ports.ts'
import { isLowerVersion, isOlderRelease, withoutRevision } from '../../core/base/version-order.ts'
import type { ReleaseInfo } from '../subscribe/subscribe-types.ts'
import { withoutOlder, type UpdaterState } from './state.ts'
import type { CheckResult, UpdaterOptions } from './types.ts'

type Releases = readonly ReleaseInfo[]

/** All lists of releases are newest first. */
export class BundledVersion {
  readonly #options: UpdaterOptions
  readonly #log: Log
  #hasWarned = false

  constructor(options: UpdaterOptions, log: Log) {
    this.#options = options
    this.#log = log
  }

  /**
   * The release that the fleet is told about. An installer may ship before its release is published,
   * and the release before it then stands in, so that the installation takes part in later rollouts.
   */
  release(releases: Releases): string | null {
    const { running, version = '' } = this.#options
    const known = releases.find(({ label }) => label === this.#options.version)
    return (
      running ?? (known ?? releases.find((release) => isOlderRelease(release, version)))?.id ?? null
    )
  }

  /** Drops the downloads that were released before the bundled version, whatever their labels. */
  preferIfNewer(
    state: UpdaterState,
    releases: Releases,
    isUsable: (release: string) => boolean
  ): UpdaterState {
    const { bundled, running, version } = this.#options
    // A rollback release repeats an earlier label. Take the oldest match, or the bundled version would pass
    // for that rollback, and the downloads in between would be dropped before the rollback gets here.
    const own = releases.findLastIndex(({ id, label }) =>
      running === undefined ? label === version : id === running
    )
    const release = releases[own]
    if (bundled === undefined || release === undefined || !isUsable(release.id)) return state
    return withoutOlder(state, (stored) => releases.findIndex(({ id }) => id === stored.id) > own)
  }

  /** Keeps an older release from replacing a bundled version that has not been published. */
  protect(result: CheckResult, releases: Releases): CheckResult {
    const { running, version } = this.#options
    if (result.release === null || running !== undefined || version === undefined) return result
    if (releases.some(({ label }) => label === version)) return result
    const { label } = result.release
    if (isOlderRelease(result.release, version))
      return { status: 'up-to-date', release: null, reason: 'there is no newer release' }
    const isNewer = isLowerVersion(version, label) || withoutRevision(label) === version
    if (result.status === 'available' && !isNewer && !this.#hasWarned) {
      this.#hasWarned = true
      const text = `version "${version}" is not a known release, so "${label}" is taken to be newer`
      this.#log('updater.unknown-version', { text })
    }
    return result
  }
}
