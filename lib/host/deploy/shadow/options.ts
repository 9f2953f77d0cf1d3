/**
 * The dependencies of the checks before an install: a migration of a copy of the app's data, and a shadow,
 * which is a test start of the new version in a sandbox without a network (the jail).
 */
import type { Event } from '../../../core/cutover/events.ts'
import type { Reason } from '../../../core/cutover/failure-reasons.ts'
import type { FailureRecorder } from '../diagnostics/failure-store.ts'
import type { Jail, JailLookup } from '../../sandbox/jail/jail.ts'
import type { CommandResult } from '../../system/run-bounded.ts'
import type { Argv } from '../../../core/records/ota-json/types.ts'
import type { Freezer } from '../snapshot/take-snapshot.ts'
import type { Migrator } from '../state/migrator.ts'
import type { Installation, HomeContext } from '../spec/installation.ts'
import type { RunSpec } from '../spec/runspec-format.ts'
import type { Staging } from './jail-layout.ts'
import type { JailRunResult, ShadowRunOptions } from './jail-run.ts'

export interface SnapshotHookJob {
  readonly run: Argv
  readonly into: string
  readonly timeMs: number
}

/** Runs the shadows of one kind of release: plain processes or containers. */
export interface ShadowSandbox {
  /** Its shadows always get a folder with a copy of the state, never the live state or a layer. */
  readonly needsCopy?: true
  /** Runs a `state.snapshot` command, which copies the app's state `into` an empty folder. */
  readonly runSnapshotHook?: (app: Installation, job: SnapshotHookJob) => Promise<CommandResult>
  readonly runShadow: (
    jail: Jail,
    staging: Staging,
    options: ShadowRunOptions
  ) => Promise<JailRunResult>
  /** The host's file or program whose absence from the jail failed a shadow, or null. */
  readonly hiddenDependency?: (app: Installation, end: JailRunResult) => Promise<string | null>
}

export interface PreInstallOptions extends HomeContext {
  /** Undefined for a release that has no program. */
  readonly sandboxOf: (spec: RunSpec) => ShadowSandbox | undefined
  readonly failures?: FailureRecorder
  /** Migrates and checks a copy of the state. */
  readonly state: Pick<Migrator, 'rehearse'>
  /** Hashes an installed tree again. Returns the failure reason, or null. */
  readonly verify: (release: string) => Promise<Reason | null>
  /** The running app, for a copy of its state; null: it does not run. */
  readonly app: () => Freezer | null
  /** Receives `shadow-ready`. */
  readonly onEvent: (event: Event) => void
  readonly jail: () => Promise<JailLookup>
  /** The available egress monitoring mode, if any. */
  readonly watches: (jail: Jail) => Promise<'full' | 'count' | null>
  /** Time allowed beyond the shadow's own timeouts; two minutes by default. */
  readonly slackMs?: number
}
