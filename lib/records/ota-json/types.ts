/** A program and its arguments, no shell; the program is a name on PATH or a path in the tree. */
export type Argv = readonly string[]

/** Version of the PROXY protocol: text or binary. */
export type ProxyProtocol = 'v1' | 'v2'

/**
 * How an app is asked whether it is well; addresses are of the app itself, never the public one.
 */
export type Probe =
  | {
      readonly tag: 'http'
      /** Name of a `listen` entry. */
      readonly listen: string
      /** Begins with "/". */
      readonly path: string
      readonly expect: number
      /** Copied from the `listen` entry when the run spec is made. */
      readonly proxyProtocol?: ProxyProtocol
    }
  | { readonly tag: 'tcp'; readonly listen: string; readonly proxyProtocol?: ProxyProtocol }
  | { readonly tag: 'command'; readonly run: Argv }
  /** Well if it has not ended for so long. */
  | { readonly tag: 'alive'; readonly aliveMs: number }

export interface Listen {
  readonly name: string
  readonly proto: 'tcp'
  readonly host: string
  readonly port: number
  /** Spare copies of the socket for an app that cannot pause accepting. */
  readonly spares: number
  /** The byte proxy starts each connection with a header that gives the client's address. */
  readonly proxyProtocol?: ProxyProtocol
}

export interface Hook {
  readonly run: Argv
  readonly timeoutMs: number
}

/** What counts when two generations of state are compared. */
export interface Kind {
  readonly is: 'durable' | 'ephemeral' | 'inPlace'
  readonly count: 'same' | 'atLeast' | 'any'
}

export interface Handover {
  readonly class: 'overlap' | 'exclusive'
  readonly split: boolean
  readonly warmMs: number
  readonly observeMs: number
  readonly lingerMs: number
  readonly drainMaxMs: number
  /** How long a drain may keep new clients waiting; equal to `drainMaxMs` if the file sets that. */
  readonly stallMaxMs: number
  /** For how long an exclusive hand-over may leave nobody serving; null: as long as it takes. */
  readonly maxPauseMs: number | null
  readonly proxy: 'off' | 'bytes' | 'hold'
}

export interface StateRules {
  readonly class: 'none' | 'snapshot' | 'append-only' | 'external'
  readonly schema: number
  readonly from: readonly number[]
  readonly downTo: readonly number[]
  readonly lossOk: boolean
  readonly shared: boolean
  readonly snapshot: 'crash' | 'freeze' | Argv
  readonly retired: readonly string[]
  readonly kinds: ReadonlyMap<string, Kind>
}

export type Responsibility =
  | { readonly tag: 'fixed'; readonly value: number }
  | { readonly tag: 'app' }
  | { readonly tag: 'command'; readonly run: Argv }

/** What a parameter may be; bounds count themselves, of a text in bytes. */
export type ParamType =
  | { readonly tag: 'boolean' }
  | { readonly tag: 'integer' | 'number'; readonly min: number; readonly max: number }
  | { readonly tag: 'text'; readonly max: number }
  | { readonly tag: 'choice'; readonly of: readonly string[] }
  | { readonly tag: 'list'; readonly of: ParamType; readonly most: number }

export type ParamValue = boolean | number | string | readonly ParamValue[]
export type ParamValues = ReadonlyMap<string, ParamValue>

/** What starts anew for a change: nothing, parts that the app starts by itself, or all of it. */
export type Restart = 'nothing' | 'all' | readonly string[]

export interface Param {
  readonly type: ParamType
  /** Null: a release has to name a value. */
  readonly initial: ParamValue | null
  readonly restart: Restart
}

/** The parameters an app takes, by name. */
export type Params = ReadonlyMap<string, Param>

/**
 * `ota.json` at the top of a tree, every default filled in: what to start, probe, migrate and hand
 * over. The tree digest signs it. Seconds of the file are milliseconds here.
 */
export interface OtaJson {
  readonly name: string
  readonly version: string
  /** 0 any program, 1 takes sockets, 2 speaks the control stream. */
  readonly level: 0 | 1 | 2
  readonly requires: {
    /** Least version of the daemon, "" any. */
    readonly daemon: string
    /** Empty: any. */
    readonly os: readonly string[]
    /** Empty: any. */
    readonly arch: readonly string[]
    /** As ">=20", "" any. */
    readonly node: string
  }
  readonly start: Argv
  readonly env: ReadonlyMap<string, string>
  readonly startTimeoutMs: number
  readonly stop: { readonly signal: string; readonly timeoutMs: number }
  readonly listen: readonly Listen[]
  readonly health: {
    readonly probe: Probe
    readonly intervalMs: number
    readonly badForMs: number
    /** 0 none. */
    readonly watchdogMs: number
  }
  readonly handover: Handover
  readonly state: StateRules
  readonly migrate: (Hook & { readonly down: Argv | null }) | null
  readonly check: Hook | null
  readonly shadow: {
    readonly policy: 'off' | 'prefer' | 'require'
    readonly windowMs: number
    readonly probe: Argv | null
  }
  /** Bytes and counts; null: no limit of the release's own. */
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
  /** What `params.json` beside it may say; empty: there is no such file. */
  readonly params: Params
  /** Parts of the app that it can start anew by itself. */
  readonly parts: readonly string[]
}
