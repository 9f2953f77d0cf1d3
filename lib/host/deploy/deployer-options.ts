import type { AppUser } from '../sandbox/privileges/app-user.ts'
import type { MetricListener } from './supervisor/process-executor.ts'
import type { FileExecutorOptions } from './install/file-executor.ts'
import type { TreeSource } from './repair/tree-repair.ts'
import type { PreInstallOptions } from './shadow/options.ts'
import type { ChannelVariables } from './spec/channel-variables.ts'

export interface DeployerOptions extends Omit<
  FileExecutorOptions,
  'launcherAge' | 'log' | 'failures' | 'variablesOf'
> {
  /** Absolute path. */
  readonly home: string
  readonly variables?: ChannelVariables
  /** Supplies the files to repair a damaged tree with. */
  readonly source?: TreeSource
  /** The app is the daemon itself, which a launcher of any age can start. */
  readonly isSelfUpdate?: boolean | undefined
  /** For tests: crash after journaling these edges. */
  readonly crashAfter?: string | undefined
  /** Defaults to the daemon's user. */
  readonly user?: AppUser | null
  /** Overrides the detected sandbox capabilities. */
  readonly capabilities?: Pick<PreInstallOptions, 'jail' | 'watches'>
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
