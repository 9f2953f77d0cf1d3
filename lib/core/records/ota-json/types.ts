/** The types of a parsed `ota.json`. */
import type { Isolation } from '../image/isolation.ts'
import type { Probe, ProxyProtocol } from './probes.ts'
import type { RequestHeaders } from './probe-headers.ts'
import type { Schedule } from './schedule.ts'
import type { StopTarget } from './stop-target.ts'

/** A program and its arguments, no shell; the program is a name on PATH or a path in the tree. */
export type Argv = readonly string[]

export interface Listen {
  readonly name: string
  readonly proto: 'tcp'
  readonly host: string
  readonly port: number
  /** Spare copies of the socket for an app that cannot pause accepting. */
  readonly spares: number
  /** The byte proxy starts each connection with a header that gives the client's address. */
  readonly proxyProtocol?: ProxyProtocol
  /** The fixed port on which an image listens. Without it, the image reads `$PORT`. */
  readonly containerPort?: number
}

/** A process beside that of `start`. Null stands for a setting that it shares with the release. */
export interface FurtherProcess {
  readonly name: string
  readonly start: Argv
  /** Instances on each server that runs it. */
  readonly count: number
  readonly servers: 'all' | 'one'
  /** Null for a process that runs all the time. */
  readonly schedule: Schedule | null
  /** A scheduled run and its background tasks are stopped after this time. */
  readonly timeoutMs?: number
  /** Added to the variables of the app. */
  readonly env: ReadonlyMap<string, string>
  readonly stop: {
    readonly signal: string | null
    readonly timeoutMs: number | null
    readonly target?: StopTarget
  }
  readonly limits: Omit<OtaJson['limits'], 'disk'>
  /** In its probe, `listen` is a port number. */
  readonly health?: Omit<OtaJson['health'], 'watchdogMs'>
  /** Only in an image. */
  readonly user: string | null
}

/** Overrides of an image's own configuration. Null keeps the image's value. */
export interface ImageSection {
  readonly entrypoint: Argv | null
  readonly user: string | null
  readonly workdir: string | null
  readonly stopSignal: string | null
  /** Folders to keep besides the image's own volumes. */
  readonly volumes: readonly string[]
  /** Null for `"isolated": false`, and absent without that key, which older nodes reject. */
  readonly isolation?: Isolation | null
}

/** Selects the Prometheus series of one name that match all the labels. */
export interface Selector {
  readonly name: string
  readonly labels: readonly {
    readonly name: string
    /** A final `*` matches any text. */
    readonly value: string
    readonly isNegated: boolean
  }[]
}

/** Series of the metrics page, or a command that prints one number. */
export type MetricSource = Selector | { readonly run: Argv }

/** A gauge, or the increase of a counter per second or per increase of another counter. */
export type ScrapedMetric = {
  readonly name: string
  readonly scale: number
  /** The direction of a regression. Without it, the reading is compared only if a plan names it. */
  readonly bad?: 'down' | 'up'
  /** Whether it must keep rising, as a block height must. Without it, nodes guess. */
  readonly progress?: boolean
} & (
  | { readonly gauge: MetricSource }
  | { readonly counter: MetricSource; readonly per: MetricSource | null }
)

/** The app's readings, and its Prometheus endpoint. */
export interface MetricsEndpoint {
  /** Absent for the key `x-upswell-metrics`, which older nodes accept too. */
  readonly key?: 'metrics'
  /** Both are absent if every reading comes from a command. */
  readonly listen?: string
  readonly path?: string
  readonly headers?: RequestHeaders
  readonly intervalMs: number
  readonly read: readonly ScrapedMetric[]
}

export interface Hook {
  readonly run: Argv
  readonly timeoutMs: number
}

/** `verify.peer`: other members run `run` with what `address` prints on the canary. */
export interface PeerTest extends Hook {
  readonly address: Argv
}

export interface Activate extends Hook {
  /** It needs the node's own privileges, not just the app user's. */
  readonly privileged: boolean
}

/** How one kind of data is compared between two state generations. */
export interface Kind {
  readonly is: 'durable' | 'ephemeral' | 'inPlace'
  readonly count: 'same' | 'atLeast' | 'any'
}

export interface Handover {
  readonly class: 'overlap' | 'exclusive'
  /** Present if packing or the suggestion has chosen the class, and not the author. */
  readonly isDefault?: true
  /** Those that two versions may write at once: below `persist`, below `{state}`, or absolute. */
  readonly sharedFolders?: readonly string[]
  readonly split: boolean
  readonly warmMs: number
  /** Present if the file sets `warm`. */
  readonly isWarmExplicit?: boolean
  readonly observeMs: number
  readonly lingerMs: number
  readonly drainMaxMs: number
  /** How long a drain may keep new clients waiting; equal to `drainMaxMs` if the file sets that. */
  readonly stallMaxMs: number
  /** The maximum downtime of an exclusive handover; null for no limit. */
  readonly maxPauseMs: number | null
  /** The most members of a group that may be unavailable, for any reason, after a stop. */
  readonly maxUnavailable?: number
  /** The label whose values divide the channel into groups. */
  readonly groupBy?: string
  readonly proxy: 'off' | 'bytes' | 'hold'
  /** With `hold`: addresses, CIDR blocks or `private`, whose forwarding headers reach the app. */
  readonly trustedProxies?: readonly string[]
}

export interface StateRules {
  readonly class: 'none' | 'snapshot' | 'append-only' | 'external'
  readonly schema: number
  readonly from: readonly number[]
  /** The program converts its own data when `schema` changes, and earlier versions cannot read it. */
  readonly oneWay?: boolean
  readonly downTo: readonly number[]
  readonly lossOk: boolean
  readonly shared: boolean
  readonly snapshot: 'crash' | 'freeze' | Argv
  readonly retired: readonly string[]
  readonly kinds: ReadonlyMap<string, Kind>
}

/** Paths in the release folder whose content outlives the release. */
export interface Persist {
  readonly folders: readonly string[]
  readonly files: readonly string[]
}

/** A folder of front-end files that nodes also serve while they run another release. */
export interface AssetFolder {
  readonly listen: string
  /** The URL path of the folder, without a final slash. */
  readonly url: string
  /** Relative to the release folder, or absolute in an image. */
  readonly folder: string
}

export type Responsibility =
  | { readonly tag: 'fixed'; readonly value: number }
  | { readonly tag: 'app' }
  | { readonly tag: 'command'; readonly run: Argv }

/** A parameter's type. Bounds are inclusive, and text length is in bytes. */
export type ParamType =
  | { readonly tag: 'boolean' }
  | { readonly tag: 'integer' | 'number'; readonly min: number; readonly max: number }
  | { readonly tag: 'text'; readonly max: number }
  | { readonly tag: 'choice'; readonly of: readonly string[] }
  | { readonly tag: 'list'; readonly of: ParamType; readonly most: number }

export type ParamValue = boolean | number | string | readonly ParamValue[]
export type ParamValues = ReadonlyMap<string, ParamValue>

/** What a change restarts: nothing, the whole app, or parts that the app restarts itself. */
export type Restart = 'nothing' | 'all' | readonly string[]

export interface Param {
  readonly type: ParamType
  /** The default value. If null, each release must set one. */
  readonly initial: ParamValue | null
  readonly restart: Restart
}

/** The parameters an app takes, by name. */
export type Params = ReadonlyMap<string, Param>

/**
 * The `ota.json` at the root of a tree, with defaults applied and durations in milliseconds. It is
 * covered by the signed tree digest.
 */
export interface OtaJson {
  readonly name: string
  readonly version: string
  /** 0 any program, 1 takes sockets, 2 speaks the control stream. */
  readonly level: 0 | 1 | 2
  readonly requires: {
    /** Minimum daemon version; "" for any. */
    readonly daemon: string
    /** Empty: any. */
    readonly os: readonly string[]
    /** Empty: any. */
    readonly arch: readonly string[]
    /** Such as ">=20"; "" for any. */
    readonly node: string
    /** Minimum version of the launcher of a program that updates itself. */
    readonly installer?: string
  }
  /** Empty for a data release, and for an image that runs its own command. */
  readonly start: Argv
  /** Absent if there are none. */
  readonly processes?: readonly FurtherProcess[]
  readonly image?: ImageSection
  /** Checks the files of a data release before they are used. */
  readonly validate?: Hook
  /** Makes a service that has its own manager load the files of a data release. */
  readonly activate?: Activate
  readonly env: ReadonlyMap<string, string>
  readonly startTimeoutMs: number
  readonly stop: {
    readonly signal: string
    readonly timeoutMs: number
    readonly target?: StopTarget
  }
  readonly listen: readonly Listen[]
  readonly health: {
    readonly probe: Probe
    readonly intervalMs: number
    /** How long a probe may take; by default the interval, within 1 to 5 seconds. */
    readonly timeoutMs?: number
    readonly badForMs: number
    /** 0 disables the watchdog. */
    readonly watchdogMs: number
  }
  readonly metrics?: MetricsEndpoint
  readonly handover: Handover
  readonly state: StateRules
  readonly persist?: Persist
  /** Folders that the app may change, and that are deleted with the release. */
  readonly writable?: readonly string[]
  readonly assets?: readonly AssetFolder[]
  /** Runs like the app, before each handover. */
  readonly release?: Hook
  /** Tests the new version on each node, once that version is healthy. */
  readonly verify?: Hook
  readonly peerTest?: PeerTest
  readonly migrate: (Hook & { readonly down: Argv | null }) | null
  readonly check: Hook | null
  readonly shadow: {
    readonly policy: 'off' | 'prefer' | 'require'
    readonly windowMs: number
    readonly probe: Argv | null
  }
  /** In bytes or counts. Null if the release sets no limit. */
  readonly limits: {
    readonly memory: number | null
    readonly pids: number | null
    readonly nofile: number | null
    readonly disk: number | null
  }
  readonly network: {
    readonly policy: 'off' | 'prefer' | 'require'
    readonly expect: readonly string[]
  }
  readonly responsibility: Responsibility
  readonly eras: readonly string[]
  /** The schema of `params.json`. Empty if the app has no parameters. */
  readonly params: Params
  /** Parts of the app that it can restart by itself. */
  readonly parts: readonly string[]
}
