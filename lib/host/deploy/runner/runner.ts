/**
 * The interface of a runner, which implements one kind of release for the deployer: process, container or
 * data. See ../README.md.
 */
import type { Command } from '../../../core/cutover/commands.ts'
import type { Event } from '../../../core/cutover/events.ts'
import type { Reason } from '../../../core/cutover/failure-reasons.ts'
import type { CutoverState, SlotName } from '../../../core/cutover/state.ts'
import type { LauncherClient } from '../../launcher/client.ts'
import type { SpawnOrder } from '../../launcher/types.ts'
import type { Limits } from '../../sandbox/privileges/limits.ts'
import type { CommandResult, RunBounds } from '../../system/run-bounded.ts'
import type { Pointer } from '../../../core/records/current-pointer.ts'
import type { Argv, OtaJson } from '../../../core/records/ota-json/types.ts'
import type { FailureRecorder } from '../diagnostics/failure-store.ts'
import type { Finding } from '../diagnostics/finding.ts'
import type { HostFault, Requirement } from '../requirements/requirement.ts'
import type { FailedStage, Symptoms } from '../requirements/suspects.ts'
import type { ShadowSandbox } from '../shadow/options.ts'
import type { Installation, Site, HomeContext } from '../spec/installation.ts'
import type { RunSpec } from '../spec/runspec-format.ts'
import type { Candidate, LocalApp } from '../spec/runspec.ts'
import type { HookSandbox } from '../state/jailed-hook.ts'
import type { Home } from '../home/home.ts'

/**
 * Everything that depends on the kind of a release. A runner has no state, so commands such as
 * `doctor` can use it without a daemon. It has either a `program` or a service with `slots`.
 */
export interface Runner {
  /** Whether a release is of this kind. */
  readonly accepts: (ota: OtaJson) => boolean
  /** Whether `createSpec` of this runner made the spec. */
  readonly owns: (spec: RunSpec) => boolean
  /** Whether a release can write into its folder. If not, any change there is damage. */
  readonly writesToTree: boolean
  /** A folder in each state generation whose files keep the owners that this runner gives them. */
  readonly stateFolder?: string
  /** Called once the tree is in place, and again before a restart. Build on `mergeRunSpec`. */
  readonly createSpec: (candidate: Candidate, local: LocalApp, site: Site) => Promise<RunSpec>
  /** What the operator can change in `runnerSettings`. A difference causes a handover. */
  readonly localSettings?: (spec: RunSpec) => unknown
  /** Throws an `OtaError` to refuse a spec before it is stored. */
  readonly checkSpec?: (app: Installation) => Promise<void>
  /** Prepares a new release. Recovery can repeat it. An `OtaError` refuses the release. */
  readonly install?: (app: Installation) => Promise<void>
  /** Removes what `install` made for all releases but those in `keep`. */
  readonly collect?: (site: Site, keep: readonly string[]) => Promise<void>
  /** The first few files of data outside the release folder that the next start will lack. */
  readonly unkeptFiles?: (site: Site, max: number) => Promise<readonly string[]>
  /** What the host must provide; checked while the running version is still undisturbed. */
  readonly requirements: (app: Installation) => readonly Requirement[]
  /** The requirements that may explain a failure, most specific first. */
  readonly suspects: (
    app: Installation,
    failure: Symptoms,
    stage: FailedStage
  ) => Promise<readonly Requirement[]>
  /** For its requirements of kind `runner`. The keys are stored, and unique among all runners. */
  readonly checks?: Readonly<Record<string, RunnerCheck>>
  /**
   * Checks for `doctor`, which replace general ones of the same id. `installed` is null unless the
   * installed release is of this kind.
   */
  readonly doctor?: (site: Site, installed: RunSpec | null) => Promise<readonly Finding[]>
  /** More fields for `machine` in the node's status. */
  readonly status?: (site: Site) => Promise<object>
  /** Present if the launcher supervises releases of this kind. */
  readonly program?: Program
  /** Called once by each deployer, before it takes the home's lock. Must not do I/O yet. */
  readonly open?: (context: RunnerContext) => RunnerService
}

/** Inspects the host without changing it. Null means that the requirement is met. */
export type RunnerCheck = (
  subject: string,
  home: Home,
  local: LocalApp
) => Promise<Omit<HostFault, 'requirement'> | null>

/** A release in a slot of the launcher. */
export interface RunningApp extends Installation {
  readonly slot: SlotName
  /** Names the container of a worker or scheduled job. The main one has the slot's name. */
  readonly container?: string | undefined
  /** Of the process that the launcher spawned. */
  readonly pid: number | null
  /** The private ports behind the proxy, by listen name. */
  readonly ports: Readonly<Record<string, number>>
}

export interface CommandBounds extends Pick<
  RunBounds,
  'timeMs' | 'outputBytesMax' | 'keptChars' | 'onSpawn' | 'onStdout' | 'isAttached' | 'signal'
> {
  /** Placeholders in the arguments stay as they are. */
  readonly isLiteral?: boolean
  /** For `exec`: marks the command and all that it starts; see `newProcessTag`. */
  readonly tag?: number
  /** For `exec`: added to the environment as they are. */
  readonly variables?: Readonly<Record<string, string>>
}

/**
 * Turns the commands of a release into processes. The supervisor adds app slots, proxies, probes
 * and restarts.
 */
export interface Program extends ShadowSandbox, HookSandbox {
  /**
   * What the launcher spawns, given the `order` for a plain process. The launcher repeats the result
   * when it restarts the app. An `OtaError` fails the start.
   */
  readonly spawnOrder: (app: Installation, order: SpawnOrder, slot: SlotName) => Promise<SpawnOrder>
  /** Runs a command beside the running app: a probe, `verify`, or the responsibility command. */
  readonly exec: (app: RunningApp, argv: Argv, bounds: CommandBounds) => Promise<CommandResult>
  /** Runs a command on its own, in the app's environment: the release command, or `exec`. */
  readonly run: (app: Installation, argv: Argv, bounds: CommandBounds) => Promise<CommandResult>
  /** The leader of the process group whose CPU time and memory count. Defaults to `app.pid`. */
  readonly measuredPid?: (app: RunningApp) => number | null
  /** Set if the app has its own user and cgroup, whatever the node's settings. Shown in `status`. */
  readonly describeIsolation?: (spec: RunSpec) => string
  /** Set if the app has its own cgroup: the limits without those that this host cannot enforce there. */
  readonly enforceable?: (limits: Limits) => Limits
  /** Set if a running app cannot read the parameters of a later release. */
  readonly restartsForParams?: true
  /** Why the release could not be started now, or null. `doctor` asks for the previous version. */
  readonly startFault: (app: Installation) => Promise<string | null>
}

/** What a deployer provides to a runner's service. */
export interface RunnerContext extends HomeContext {
  readonly failures: FailureRecorder
  readonly emit: (event: Event) => void
  /** Runs a task in order with the cutover's commands. */
  readonly enqueue: (task: () => Promise<void>) => void
  /** Hashes an installed tree again. Returns the failure reason, or null. */
  readonly verify: (release: string) => Promise<Reason | null>
  /** Hashes an installed tree again, and repairs it in the background if necessary. */
  readonly checkTree: (release: string) => void
  readonly launcher: () => Pick<LauncherClient, 'view' | 'notify'>
  readonly local: () => LocalApp
  /** As of the cutover's last step. Not available before recovery has ended. */
  readonly state: () => CutoverState
  /** Writes the run spec of an installed release again, with the current configuration. */
  readonly reapplyConfig: (release: string) => Promise<void>
  /** Feeds the named metrics of a release to the analysis, until `signal` aborts. */
  readonly measure: (app: ExternalApp, signal: AbortSignal) => void
}

/** A release in a slot that the launcher does not hold. */
export interface ExternalApp {
  readonly slot: SlotName
  readonly release: string
  /** `host:port` by listen name. */
  readonly addresses: Readonly<Record<string, string>>
  readonly run: RunCommand
}

/** Runs a command of a release with the app's user and environment. */
export type RunCommand = (
  argv: Argv,
  bounds: Pick<CommandBounds, 'timeMs' | 'signal' | 'onStdout'>
) => Promise<CommandResult>

/** The part of a runner that lives as long as the deployer. */
export interface RunnerService {
  /** Holds the releases of a runner that has no `program`. */
  readonly slots?: SlotExecutor
  readonly handoverCheck?: HandoverCheck
  /** More fields for `machine` in the node's status. */
  readonly status?: () => object
  /** Called after recovery. */
  readonly start?: () => Promise<void>
  /** Called for a release of any kind once `pointer` is on disk, before the cutover continues. */
  readonly onFlipped?: (pointer: Pointer) => Promise<void>
  /** Releases that garbage collection must keep besides those of the cutover. */
  readonly releasesInUse?: () => Promise<readonly string[]>
  readonly close: () => void
}

export type HandoverCheckCommand = Extract<Command, { tag: 'release-command' }>

/** Work that precedes a handover, in place of a release command. */
export interface HandoverCheck {
  readonly isDue: (op: number, release: string) => Promise<boolean>
  /** Emits `release-command-done` or `failed` later. False for a release of another kind. */
  readonly begin: (command: HandoverCheckCommand) => Promise<boolean>
}

export type StartCommand = Extract<Command, { tag: 'start' }>

/** The commands for a slot that has been started. */
export type SlotCommand = Extract<
  Command,
  { tag: 'keep' | 'end' | 'release' | 'takeover' | 'resume' | 'update-params' }
>

/** Puts releases into the cutover's slots without the launcher. */
export interface SlotExecutor {
  /** Emits `healthy` or `start-failed` later, so that it delays no other command. */
  readonly start: (command: StartCommand, app: Installation) => void
  /** Emits the events that `Command` lists. Later commands wait until it resolves. */
  readonly perform: (command: SlotCommand) => Promise<void>
  /**
   * Takes over the installed release after a restart of the daemon, and returns the slot's status.
   * With null, the cutover starts it.
   */
  readonly adopt: (slot: SlotName, app: Installation) => Promise<'healthy' | 'starting' | null>
  /** Abandons any work on a slot that is about to be started again. */
  readonly vacate: (slot: SlotName) => void
}
