/**
 * The type and JSON format of a run spec, the record of how to start one release on this machine. It combines
 * the release's `ota.json` with the operator's settings.
 */
import * as json from '../../../core/records/json-format.ts'
import type { OtaJson } from '../../../core/records/ota-json/types.ts'
import type { OwnFiles } from '../../../core/records/ota-json/own-files.ts'
import { stopTargets } from '../../../core/records/ota-json/stop-target.ts'
import { stopSignals } from '../../launcher/types.ts'
import {
  defaultDrainMaxMs,
  defaultStallMaxMs
} from '../../../core/records/ota-json/service-sections.ts'
import type { CheckRequirement } from '../../../core/cutover/state.ts'
import { type Probe } from '../../../core/records/ota-json/probes.ts'

/** Resource limits in bytes and counts; null means unlimited. */
export type Limits = OtaJson['limits']

const strings = json.array(json.string)
const proxyProtocol = json.optional(json.oneOf('v1', 'v2'))
const policy = json.oneOf('off', 'prefer', 'require')
const stateClass = json.oneOf('none', 'snapshot', 'append-only', 'external')
const responsibility = json.either(json.either(json.number, json.oneOf('app')), strings)
const limit = json.nullable(json.number)
const limits = json.struct({ memory: limit, pids: limit, nofile: limit, disk: limit })
const shadow = json.struct({ policy, windowMs: json.number })
const listen = json.struct({
  name: json.string,
  address: json.string,
  proxyProtocol,
  spares: json.withDefault(json.number, 0)
})

const probe: json.Format<Probe> = json.tagged('tag', {
  http: {
    listen: json.string,
    proxyProtocol,
    path: json.string,
    headers: json.optional(json.record(json.string)),
    expect: json.number
  },
  tcp: { listen: json.string, proxyProtocol },
  command: { run: strings },
  alive: { aliveMs: json.number }
})

const ownFiles: json.Format<OwnFiles> = json.tagged('kind', {
  'state-folder': {},
  persist: {},
  volumes: {},
  written: { path: json.string, isLocked: json.optional(json.boolean) }
})

const furtherProcess = json.struct({
  name: json.string,
  argv: strings,
  /** Overrides that of the run spec, for the same runner. */
  runnerSettings: json.optional(json.opaque),
  count: json.number,
  servers: json.oneOf('all', 'one'),
  schedule: json.nullable(json.struct({ cron: json.string, tz: json.string })),
  /** Added to the app's variables. */
  env: json.record(json.string),
  signal: json.oneOf(...stopSignals),
  stopTarget: json.optional(json.oneOf(...stopTargets)),
  stopTimeoutMs: json.number,
  /** In its probe, `listen` is an address. */
  health: json.optional(
    json.struct({
      probe,
      intervalMs: json.number,
      timeoutMs: json.optional(json.number),
      badForMs: json.number
    })
  ),
  timeoutMs: json.optional(json.number),
  /** Set if it must not run beside its other version, although the main process does. */
  hasOwnFiles: json.optional(json.boolean),
  limits
})

/** A worker or scheduled job of a release. */
export type ProcessSpec = json.Infer<typeof furtherProcess>

const stored = json.struct({
  v: json.oneOf(1),
  release: json.string,
  name: json.string,
  version: json.string,
  /** Integration level: 0 signals, 1 passed sockets, 2 control stream. */
  level: json.withDefault(json.oneOf(0, 1, 2), 0),
  /** Names the runner that made the spec. Absent for those that older daemons have too. */
  runner: json.optional(json.string),
  /** Any JSON value; only that runner reads it. */
  runnerSettings: json.optional(json.opaque),
  /** Empty if the release has no program. */
  argv: strings,
  /** All that the release has; absent if it has none. */
  processes: json.optional(json.array(furtherProcess)),
  /** The names of the processes that this server runs; absent if it runs all. */
  selected: json.optional(strings),
  /** The release's validation command. It may take `startTimeoutMs`. */
  validate: json.optional(strings),
  /** The release's `verify` command, whose program the host must have. */
  verify: json.optional(strings),
  env: json.record(json.string),
  /** The variables in which no placeholder is filled in. */
  literalEnv: json.optional(strings),
  /** Whether the operator's command replaces the release's. */
  overridden: json.boolean,
  /** The operator's own arguments, with which the command ends. Absent if there are none. */
  args: json.optional(strings),
  startTimeoutMs: json.number,
  /** Set if the operator chose one. */
  umask: json.optional(json.number),
  signal: json.oneOf(...stopSignals),
  /** Set if the release chose one. */
  stopTarget: json.optional(json.oneOf(...stopTargets)),
  stopTimeoutMs: json.number,
  /** `host:port` by name, in the order of `ota.json`. */
  listen: json.array(listen),
  /** The launcher listens and relays connections. */
  proxy: json.boolean,
  /** With `proxy`: requests are queued while no process serves. */
  hold: json.withDefault(json.boolean, false),
  /** With `hold`: the peers that may set forwarding headers. */
  trustedProxies: json.optional(strings),
  /** The launcher binds the sockets and passes them to the app. */
  passes: json.withDefault(json.boolean, false),
  probes: json.array(probe),
  intervalMs: json.number,
  probeTimeoutMs: json.optional(json.number),
  badForMs: json.number,
  /** 0: none. */
  watchdogMs: json.withDefault(json.number, 0),
  handover: json.oneOf('overlap', 'exclusive'),
  /** Why the handover is exclusive, if neither the author nor the operator has chosen that. */
  ownFiles: json.optional(ownFiles),
  /** Set if the handover depends on the app's files. */
  watchesWrites: json.optional(json.boolean),
  /** Where the release expects data. A relative path is in `persist/`, and one may begin with `{state}`. */
  dataPaths: json.optional(strings),
  /** The folders that two versions may write at once, in the same form. */
  sharedFolders: json.optional(strings),
  split: json.withDefault(json.boolean, false),
  warmMs: json.number,
  /** Set if the release chose `warm`. Daemons before 0.30.0 did not record that. */
  isWarmExplicit: json.optional(json.boolean),
  observeMs: json.number,
  lingerMs: json.number,
  drainMaxMs: json.number,
  stallMaxMs: json.optional(json.number),
  /** Null: not bounded. */
  maxPauseMs: json.withDefault(json.nullable(json.number), null),
  schema: json.number,
  stateClass: json.withDefault(stateClass, 'none'),
  limits: json.withDefault(limits, { memory: null, pids: null, nofile: null, disk: null }),
  shadow: json.withDefault(shadow, { policy: 'prefer', windowMs: 60_000 }),
  /** An additional probe for the shadow. */
  shadowProbe: json.withDefault(json.nullable(strings), null),
  phoneHome: json.withDefault(policy, 'prefer'),
  expect: json.withDefault(strings, []),
  /** The destinations that the operator forbids. */
  strike: json.optional(strings),
  /** Whether the release takes parameters. */
  params: json.withDefault(json.boolean, false),
  /** A fixed value from 0 to 100, `app` if self-reported, or a command that prints it. */
  responsibility: json.withDefault(responsibility, 0)
})

type Stored = json.Infer<typeof stored>

/** Stored in `versions/<release>.run`; takes effect at the next start. */
export interface RunSpec extends Omit<Stored, 'probeTimeoutMs' | 'phoneHome'> {
  /** Set if the release chose one; see `probeTimeoutMs`. */
  readonly timeoutMs?: number | undefined
  /** How long a drain may keep new clients waiting while no process serves. */
  readonly stallMaxMs: number
  readonly egress: CheckRequirement
}

/** The values that a run spec takes from `ota.json` as they are. runspec.ts adds those that an operator can change. */
export function releaseSettings(ota: OtaJson) {
  const { handover, health, responsibility: source, stop } = ota
  return {
    name: ota.name,
    version: ota.version,
    level: ota.level,
    ...(ota.validate && { validate: ota.validate.run }),
    ...(ota.verify && { verify: ota.verify.run }),
    signal: stop.signal,
    ...(stop.target && { stopTarget: stop.target }),
    stopTimeoutMs: stop.timeoutMs,
    ...(health.timeoutMs !== undefined && { timeoutMs: health.timeoutMs }),
    badForMs: health.badForMs,
    watchdogMs: health.watchdogMs,
    split: handover.split,
    warmMs: handover.warmMs,
    ...(handover.isWarmExplicit && { isWarmExplicit: true }),
    maxPauseMs: handover.maxPauseMs,
    schema: ota.state.schema,
    shadowProbe: ota.shadow.probe,
    params: ota.params.size > 0,
    responsibility:
      source.tag === 'command' ? source.run : source.tag === 'app' ? 'app' : source.value
  } satisfies Partial<RunSpec>
}

function fromStored({ probeTimeoutMs: timeoutMs, phoneHome: egress, ...spec }: Stored): RunSpec {
  // An older file does not record whether `drainMax` was set; any value but the default was.
  const stallMaxMs = spec.drainMaxMs === defaultDrainMaxMs ? defaultStallMaxMs : spec.drainMaxMs
  return { stallMaxMs, ...spec, egress, ...(timeoutMs !== undefined && { timeoutMs }) }
}

function toStored({ timeoutMs, egress, ...spec }: RunSpec): Stored {
  return {
    ...spec,
    phoneHome: egress,
    ...(timeoutMs !== undefined && { probeTimeoutMs: timeoutMs })
  }
}

/** The file `versions/<release>.run`. */
export const runSpecFormat = json.converted(stored, fromStored, toStored)
