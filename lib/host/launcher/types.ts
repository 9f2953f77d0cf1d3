/** The launcher's configuration and the types of its protocol with the daemon. */
import type { Backoff } from '../../core/base/backoff.ts'
import type {
  OutcomeTotals,
  OutputCounts,
  RequestCounts,
  StreamCounts,
  TrafficSplit,
  UnmeasuredReason
} from '../../core/records/measurement.ts'
import type { ImageOptions } from '../container/job.ts'
import type { Limits } from '../sandbox/privileges/limits.ts'
import type { AppUser } from '../sandbox/privileges/app-user.ts'
import type { HoldCounts } from './http-proxy/proxy.ts'
import type { AppMessage, AppReport } from './process/control-stream.ts'
import type { ProxyProtocol } from '../../core/records/ota-json/probes.ts'
import type { StopTarget } from '../../core/records/ota-json/stop-target.ts'

/** Also written to `run/launch.json`, with `containers: true`, which a daemon of 0.33.0 needs. */
export interface LaunchConfig {
  /** Absolute path of the home. */
  readonly home: string
  /** Program and arguments of the daemon. Empty if the launcher's own process acts as the daemon. */
  readonly daemon: readonly string[]
  /** Whether `daemon` can be run only to announce a shutdown. */
  readonly givesNotice?: boolean
  /** Daemon restart delay; 1 s to 60 s by default. */
  readonly backoff?: Backoff
  /** Whether the daemon inherits stdout and stderr. App output goes to `log/app.log`. */
  readonly output?: 'inherit' | 'ignore'
  /** The app user; defaults to the launcher's. */
  readonly user?: AppUser | null
  /** `[app] capabilities`, recorded to detect a change. `user` has all that the app gets. */
  readonly capabilities?: readonly string[]
  /** Allowed `host:port` values; any by default. */
  readonly addresses?: readonly string[] | null
  /** `[app] allowContainer`. A launcher that cannot isolate containers never has it. */
  readonly allowContainer?: readonly string[]
  /** Time for the app to stop at shutdown; 55 s by default. */
  readonly stopMs?: number
  /** Enables self-update of the daemon. */
  readonly own?: PackagedDaemon | null
}

/**
 * Receives what the app writes to stdout and stderr, in chunks that need not be whole lines.
 * The workers and scheduled jobs send whole lines.
 */
export type OutputListener = (source: 'a' | 'b' | 'further', bytes: Uint8Array) => void

/** The daemon that was installed with this launcher. */
export interface PackagedDaemon {
  /** Its `bin/ota-node.js`, as it appears in `daemon`. */
  readonly script: string
  readonly version: string
}

/** How the public addresses of an app are served. */
export type ServingMode = 'relay' | 'hold' | 'pass'

/** The sockets, control stream and watchdog that a process gets. */
export interface PassOptions {
  /** 0: signals only; 1: sockets; 2: the control stream too. */
  readonly level: 0 | 1 | 2
  /** `wait`: do not serve until `takeover`. */
  readonly mode: 'live' | 'wait'
  /** Names of listening sockets in order, each with its spare copies. */
  readonly sockets: readonly { readonly name: string; readonly spares: number }[]
  /** 0 disables the watchdog. */
  readonly watchdogMs: number
}

/** The stop signals that an app can choose. */
export const stopSignals = ['SIGTERM', 'SIGINT', 'SIGQUIT', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const

/** Runs the image in a release's folder. The launcher alone decides its mounts and privileges. */
export interface ContainerOrder extends ImageOptions {
  /** Replaces the order's own `argv`. */
  readonly argv: readonly string[]
}

/** A request to start a process. The launcher chooses its ports. */
export interface SpawnOrder {
  readonly release: string
  readonly gen: string
  /** `${PORT}` and `${PORT_NAME}` are filled in at each start, in `argv` and `env` alike. */
  readonly argv: readonly string[]
  readonly env: Readonly<Record<string, string>>
  /** The variables in which nothing is filled in. */
  readonly literalEnv?: readonly string[] | undefined
  /** Must lie below `versions/` of the home. */
  readonly cwd: string
  readonly container?: ContainerOrder
  /** Names of the ports to choose; the first one is `${PORT}`. */
  readonly ports: readonly string[]
  /** The addresses that the process binds itself, as `host:port`. */
  readonly ownAddresses?: readonly string[]
  /** Fixed numbers for all of `ports`. The process then gets a network namespace of its own. */
  readonly containerPorts?: Readonly<Record<string, number>>
  readonly signal: (typeof stopSignals)[number]
  /** By default `group` for a slot and `process` for a worker or job. */
  readonly stopTarget?: StopTarget
  /** Queue requests while no process serves. */
  readonly hold?: boolean
  /** The ports that expect a PROXY protocol header, by name. */
  readonly proxyProtocol?: Readonly<Record<string, ProxyProtocol>>
  /** With `hold`: the peers that may set forwarding headers. Private addresses by default. */
  readonly trustedProxies?: readonly string[] | undefined
  /** Defaults to level 0, live. */
  readonly pass?: PassOptions
  /** Unlimited by default. */
  readonly limits?: Limits
  /** 022 by default. */
  readonly umask?: number | undefined
  /** The release's workers and scheduled jobs. */
  readonly processes?: readonly ProcessOrder[]
}

/** A process that runs beside that of a slot, while the slot is routed. */
export interface ProcessOrder {
  readonly name: string
  readonly count: number
  /** `elected`: while the daemon says that it is this server's; `scheduled`: when the daemon asks. */
  readonly runs: 'always' | 'elected' | 'scheduled'
  /** Whether it may start while the same instance of another version is still stopping. */
  readonly overlaps: boolean
  /** From the stop signal to SIGKILL. */
  readonly graceMs: number
  /** A scheduled run and its background tasks are stopped after this time. */
  readonly timeoutMs?: number
  /** The worker does not start while another copy of the app answers there. */
  readonly probed?: ProbedPorts
  readonly run: SpawnOrder
}

export interface ProbedPorts {
  readonly addresses: readonly string[]
  /** The longest that the app may take to listen. */
  readonly startTimeoutMs: number
}

/** Why a scheduled run was stopped. `limit`: too many later runs have left background tasks too. */
export type StopCause = 'timeout' | 'request' | 'limit'

/** How a worker or scheduled job ended, or why it did not start. */
export interface ProcessExit {
  readonly code: number | null
  readonly signal: string | null
  /** Set if it did not start. */
  readonly errno: string | null
  readonly isOutOfMemory: boolean
  /** It was killed because the machine had no memory left. */
  readonly isStarved?: boolean
  readonly cause?: StopCause
  /** The command had exited, and only its background tasks were stopped. */
  readonly isBackground?: true
  /** Its last output. */
  readonly output: string
}

/** One instance of a worker or scheduled job. */
export interface ProcessView {
  /** Unique among those of this launcher. */
  readonly id: number
  readonly name: string
  /** From 1. */
  readonly instance: number
  readonly release: string
  /** Null once its version has been replaced. */
  readonly slot: 'a' | 'b' | null
  /** `waiting`: about to start or restart; `ended`: a scheduled run that is over. */
  readonly status: 'up' | 'waiting' | 'ending' | 'ended'
  readonly pid: number | null
  /** It waits for an old worker, or for another copy of the app, to end. Older launchers omit it. */
  readonly isHeld?: boolean
  /** The wall time of its last start. Older launchers omit this and `backgroundPids`. */
  readonly startedMs?: number | null
  /** What a run that has `ended` has left running, without the children of those processes. */
  readonly backgroundPids?: readonly number[]
  /** Its unplanned exits, of which `failure` is the last. */
  readonly crashes: number
  readonly failure: ProcessExit | null
  /** It has crashed several times in a row, and has not run for long since. */
  readonly isFailing: boolean
  /** The same was true of the process that it replaced. Only older daemons read this. */
  readonly wasFailing: boolean
  /** For a scheduled run, the time for which it was started. */
  readonly dueMs: number | null
}

export interface ProcessesView {
  /** The slot whose workers and scheduled jobs run, and its release. */
  readonly active: { readonly slot: 'a' | 'b'; readonly release: string } | null
  /** The names in the daemon's last `elect` request, until that expires. */
  readonly elected: readonly string[]
  readonly instances: readonly ProcessView[]
}

/** A slot as the launcher shows it in `hello` and `list`. */
export interface SlotView {
  readonly release: string
  /** The release that the process started from; differs from `release` after `renew`. */
  readonly tree: string
  readonly gen: string
  /** `waiting`: about to start or restart; `down`: exited and not restarting. */
  readonly status: 'up' | 'waiting' | 'ending' | 'down'
  readonly pid: number | null
  /** The address of its `ports`, unless that is loopback. */
  readonly host?: string | undefined
  readonly ports: Readonly<Record<string, number>>
  readonly restart: boolean
  readonly exits: readonly number[]
  readonly level: 0 | 1 | 2
  /** Whether it may serve; false: it waits for `takeover`. */
  readonly live: boolean
  /** Its incarnation number; null if it was never active. */
  readonly inc: number | null
  /** The state reported over the control stream, if it has one. */
  readonly word: AppReport | null
  /** Count of dropped control lines. */
  readonly dropped: number
  /** The last output of its process; older launchers omit it. */
  readonly output?: string
}

/** What passed through the relay for one slot since the launcher started. */
export interface Traffic {
  readonly connections: number
  readonly open: number
  /** Connections that ended with a request under way. */
  readonly lost: number
  /** Connections to a replaced version that are in use and cannot be moved. Absent if it has none. */
  readonly staying?: number
  /** Some of those are HTTP/2, whose clients leave when the app gets its stop signal. */
  readonly needsSignal?: boolean
}

/** The requests that either proxy has passed to the release in a slot. */
export interface SlotRequests {
  /** Increases whenever the counts return to zero. */
  readonly generation: number
  readonly http: RequestCounts | null
  readonly unmeasured: UnmeasuredReason | null
  /** Present if the command `routes` has more. Older launchers omit this and `output`. */
  readonly outcomes?: OutcomeTotals
  readonly output?: OutputCounts
  readonly streams?: StreamCounts
  /** The sum over the workers; absent if there are none. */
  readonly processOutput?: OutputCounts
  /** The same by name. Launchers before 0.23.0 omit it. */
  readonly outputByProcess?: Readonly<Record<string, OutputCounts>>
}

export interface LauncherView {
  readonly pid: number
  /** Times the daemon was started, the present one included. */
  readonly daemonStarts: number
  readonly slots: Readonly<Record<'a' | 'b', SlotView | null>>
  readonly routed: 'a' | 'b' | null
  readonly armed: { readonly on: 'a' | 'b'; readonly to: 'a' | 'b' } | null
  readonly listens: Readonly<Record<string, string>>
  readonly traffic: Readonly<Record<'a' | 'b', Traffic>>
  /** Connections that found no slot in time. */
  readonly refused: number
  /** Launchers up to 0.33.0 omit it. */
  readonly version?: string
  /** Absent if the launcher would ignore parts of an order. */
  readonly stopSettings?: true
  /** Counters of the hold proxy, if it runs. */
  readonly hold?: HoldCounts | null
  /** Older launchers omit this and `split`. */
  readonly requests?: Readonly<Record<'a' | 'b', SlotRequests>>
  readonly split?: TrafficSplit | null
}

/** A slot event. `ev` is a consecutive sequence number. */
export type LauncherEvent = { readonly ev: number; readonly slot: 'a' | 'b' } & (
  | ({ readonly what: 'started'; readonly pid: number } & Pick<SlotView, 'host' | 'ports'>)
  | { readonly what: 'spawn-failed'; readonly errno: string }
  | {
      readonly what: 'exited'
      readonly code: number | null
      readonly signal: string | null
      readonly restarting: boolean
      /** Its last output; older launchers omit it. */
      readonly output?: string
      /** Set after an OOM kill: by its own cgroup limit or by the host. */
      readonly oom: 'own' | 'machine' | null
    }
  | { readonly what: 'ended'; readonly lost: number }
  | { readonly what: 'took-back'; readonly to: 'a' | 'b' }
  | { readonly what: 'said'; readonly said: AppMessage }
  /** The watchdog expired. */
  | { readonly what: 'watchdog' }
  /** It closed its control stream. */
  | { readonly what: 'stream-closed' }
)

type WithoutNumber<T> = T extends { readonly ev: number } ? Omit<T, 'ev'> : never
export type LauncherEventDraft = WithoutNumber<LauncherEvent>
