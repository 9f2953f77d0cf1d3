import type { Disk } from '../../core/base/ports.ts'
import type { AppUser } from '../sandbox/privileges/app-user.ts'
import type { MetricListener } from './supervisor/process-executor.ts'
import type { HostFacts, LocalApp } from './spec/runspec.ts'
import type { ReleaseFacts } from './install/file-executor.ts'
import type { TreeSource } from './repair/tree-repair.ts'
import type { RehearsalOptions } from './shadow/options.ts'
import type { RunnerSet } from './runner/runner-set.ts'

export interface DeployerOptions {
  /** Absolute path. */
  readonly home: string
  readonly runners: RunnerSet
  /** Hashes trees instead of the home's disk, if it is quicker with many files. */
  readonly treeDisk?: Disk
  /** Read at each `prepare`, so that config changes apply. */
  readonly local: () => LocalApp
  readonly facts: HostFacts
  /** The artifact of a release for this platform, null if there is none or it is unknown. */
  readonly release: (name: string) => ReleaseFacts | null
  /** Supplies the files to repair a damaged tree with. */
  readonly source?: TreeSource
  /** Additional tree validation; rejects with `BAD_TREE`. */
  readonly check?: (tree: string) => Promise<void>
  /** For tests: crash after journaling these edges. */
  readonly crashAfter?: string | undefined
  /** Defaults to the daemon's user. */
  readonly user?: AppUser | null
  /** Overrides the detected sandbox capabilities. */
  readonly capabilities?: Pick<RehearsalOptions, 'jail' | 'watches'>
  /** Receives every metric that the app reports. */
  readonly onMetric?: MetricListener
  /** Returns those of `releases` that an era forbids, according to the journal notes. */
  readonly suspended?: (
    notes: ReadonlyMap<string, string>,
    releases: readonly string[]
  ) => Promise<readonly string[]>
  /** Called when the launcher is gone. */
  readonly onLost: () => void
}
