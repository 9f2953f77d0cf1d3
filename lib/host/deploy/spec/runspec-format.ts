import * as json from '../../../core/records/json-format.ts'
import type {
  Probe,
  Argv,
  OtaJson,
  ProxyProtocol,
  StateRules
} from '../../../core/records/ota-json/types.ts'
import { stopSignals, type SpawnOrder } from '../../launcher/types.ts'
import {
  defaultDrainMaxMs,
  defaultStallMaxMs
} from '../../../core/records/ota-json/service-sections.ts'
import type { CheckRequirement } from '../../../core/cutover/state.ts'

/** Resource limits in bytes and counts; null means unlimited. */
export type Limits = OtaJson['limits']

/** Stored in `versions/<release>.run`; takes effect at the next start. */
export interface RunSpec {
  readonly v: 1
  readonly release: string
  readonly name: string
  readonly version: string
  /** Integration level: 0 signals, 1 passed sockets, 2 control stream. */
  readonly level: 0 | 1 | 2
  /** Names the runner that made the spec. Absent for those that older daemons have too. */
  readonly runner?: string
  /** Any JSON value; only that runner reads it. */
  readonly runnerSettings?: unknown
  /** Empty if the release has no program. */
  readonly argv: readonly string[]
  /** The release's validation command. It may take `startTimeoutMs`. */
  readonly validate?: Argv
  readonly env: Readonly<Record<string, string>>
  /** Whether the operator's command replaces the release's. */
  readonly overridden: boolean
  readonly startTimeoutMs: number
  /** Set if the operator chose one. */
  readonly umask?: number
  readonly signal: SpawnOrder['signal']
  readonly stopTimeoutMs: number
  /** `host:port` by name, in the order of `ota.json`. */
  readonly listen: readonly {
    readonly name: string
    readonly address: string
    readonly spares: number
    readonly proxyProtocol?: ProxyProtocol
  }[]
  /** The launcher listens and relays connections. */
  readonly proxy: boolean
  /** With `proxy`: requests are queued while no process serves. */
  readonly hold: boolean
  /** With `hold`: the peers that may set forwarding headers. */
  readonly trustedProxies?: readonly string[]
  /** The launcher binds the sockets and passes them to the app. */
  readonly passes: boolean
  readonly probes: readonly Probe[]
  readonly intervalMs: number
  /** Set if the release chose one; see `probeTimeoutMs`. */
  readonly timeoutMs?: number | undefined
  readonly badForMs: number
  /** 0: none. */
  readonly watchdogMs: number
  readonly handover: 'overlap' | 'exclusive'
  readonly split: boolean
  readonly warmMs: number
  readonly observeMs: number
  readonly lingerMs: number
  readonly drainMaxMs: number
  /** How long a drain may keep new clients waiting while no process serves. */
  readonly stallMaxMs: number
  /** Null: not bounded. */
  readonly maxPauseMs: number | null
  readonly schema: number
  readonly stateClass: StateRules['class']
  readonly limits: Limits
  readonly shadow: { readonly policy: CheckRequirement; readonly windowMs: number }
  /** An additional probe for the shadow. */
  readonly shadowProbe: Argv | null
  readonly egress: CheckRequirement
  readonly expect: readonly string[]
  /** Whether the release takes parameters. */
  readonly params: boolean
  /** A fixed value from 0 to 100, `app` if self-reported, or a command that prints it. */
  readonly responsibility: number | 'app' | Argv
}

const strings = json.array(json.string)
const proxyProtocol = json.optional(json.oneOf('v1', 'v2'))
const policy = json.oneOf('off', 'prefer', 'require')
const stateClass = json.oneOf('none', 'snapshot', 'append-only', 'external')
const responsibility = json.either(json.either(json.number, json.oneOf('app')), strings)

const probe = json.variant<Probe, 'tag'>('tag', {
  http: json.object<Extract<Probe, { tag: 'http' }>>({
    tag: ['tag', json.oneOf('http')],
    listen: ['listen', json.string],
    proxyProtocol: ['proxyProtocol', proxyProtocol],
    path: ['path', json.string],
    headers: ['headers', json.optional(json.record(json.string))],
    expect: ['expect', json.number]
  }),
  tcp: json.object<Extract<Probe, { tag: 'tcp' }>>({
    tag: ['tag', json.oneOf('tcp')],
    listen: ['listen', json.string],
    proxyProtocol: ['proxyProtocol', proxyProtocol]
  }),
  command: json.object({
    tag: ['tag', json.oneOf('command')],
    run: ['run', strings]
  }),
  alive: json.object({
    tag: ['tag', json.oneOf('alive')],
    aliveMs: ['aliveMs', json.number]
  })
})

const listen = json.object<RunSpec['listen'][number]>({
  name: ['name', json.string],
  address: ['address', json.string],
  proxyProtocol: ['proxyProtocol', proxyProtocol],
  spares: ['spares', json.withDefault(json.number, 0)]
})

const limits = json.object<Limits>({
  memory: ['memory', json.nullable(json.number)],
  pids: ['pids', json.nullable(json.number)],
  nofile: ['nofile', json.nullable(json.number)],
  disk: ['disk', json.nullable(json.number)]
})

const shadow = json.object<RunSpec['shadow']>({
  policy: ['policy', policy],
  windowMs: ['windowMs', json.number]
})

type Stored = Omit<RunSpec, 'stallMaxMs'> & Partial<Pick<RunSpec, 'stallMaxMs'>>

const stored = json.object<Stored>({
  v: ['v', json.oneOf(1)],
  release: ['release', json.string],
  name: ['name', json.string],
  version: ['version', json.string],
  level: ['level', json.withDefault(json.oneOf(0, 1, 2), 0)],
  runner: ['runner', json.optional(json.string)],
  runnerSettings: ['runnerSettings', json.optional(json.opaque)],
  argv: ['argv', strings],
  validate: ['validate', json.optional(strings)],
  env: ['env', json.record(json.string)],
  overridden: ['overridden', json.boolean],
  startTimeoutMs: ['startTimeoutMs', json.number],
  umask: ['umask', json.optional(json.number)],
  signal: ['signal', json.oneOf(...stopSignals)],
  stopTimeoutMs: ['stopTimeoutMs', json.number],
  listen: ['listen', json.array(listen)],
  proxy: ['proxy', json.boolean],
  hold: ['hold', json.withDefault(json.boolean, false)],
  trustedProxies: ['trustedProxies', json.optional(strings)],
  passes: ['passes', json.withDefault(json.boolean, false)],
  probes: ['probes', json.array(probe)],
  intervalMs: ['intervalMs', json.number],
  timeoutMs: ['probeTimeoutMs', json.optional(json.number)],
  badForMs: ['badForMs', json.number],
  watchdogMs: ['watchdogMs', json.withDefault(json.number, 0)],
  handover: ['handover', json.oneOf('overlap', 'exclusive')],
  split: ['split', json.withDefault(json.boolean, false)],
  warmMs: ['warmMs', json.number],
  observeMs: ['observeMs', json.number],
  lingerMs: ['lingerMs', json.number],
  drainMaxMs: ['drainMaxMs', json.number],
  stallMaxMs: ['stallMaxMs', json.optional(json.number)],
  maxPauseMs: ['maxPauseMs', json.withDefault(json.nullable(json.number), null)],
  schema: ['schema', json.number],
  stateClass: ['stateClass', json.withDefault(stateClass, 'none')],
  limits: [
    'limits',
    json.withDefault(limits, { memory: null, pids: null, nofile: null, disk: null })
  ],
  shadow: ['shadow', json.withDefault(shadow, { policy: 'prefer', windowMs: 60_000 })],
  shadowProbe: ['shadowProbe', json.withDefault(json.nullable(strings), null)],
  egress: ['phoneHome', json.withDefault(policy, 'prefer')],
  expect: ['expect', json.withDefault(strings, [])],
  params: ['params', json.withDefault(json.boolean, false)],
  responsibility: ['responsibility', json.withDefault(responsibility, 0)]
})

/** An older file does not record whether `drainMax` was set; any value but the default was. */
function withStallLimit(spec: Stored): RunSpec {
  const stallMaxMs = spec.drainMaxMs === defaultDrainMaxMs ? defaultStallMaxMs : spec.drainMaxMs
  return { stallMaxMs, ...spec }
}

/** The file `versions/<release>.run`. */
export const runSpecFormat = json.converted(stored, withStallLimit, (spec) => spec)
