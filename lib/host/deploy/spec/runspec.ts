/**
 * Builds a run spec, the record of how to start one release on this machine, by merging the release's signed
 * `ota.json` with the local configuration.
 */
import { join } from 'node:path'
import { fromText, toText } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { DAY } from '../../../core/base/units.ts'
import type { CheckRequirement } from '../../../core/cutover/state.ts'
import { containerPaths, volumesFolder } from '../../../core/records/image/types.ts'
import * as json from '../../../core/records/json-format.ts'
import { isReservedEnv } from '../../../core/records/ota-json/commands.ts'
import { isDataRelease } from '../../../core/records/ota-json/data-release.ts'
import { decodeOtaJson } from '../../../core/records/ota-json/decode.ts'
import { namesStateFolder } from '../../../core/records/ota-json/editor-forms.ts'
import { handoverChoice } from '../../../core/records/ota-json/own-files.ts'
import { withInheritedHeaders, type Probe } from '../../../core/records/ota-json/probes.ts'
import { describeNeed, findUnmet } from '../../../core/records/ota-json/requirements.ts'
import type { Argv, OtaJson } from '../../../core/records/ota-json/types.ts'
import { minLimit, stricter as lowerLimits } from '../../sandbox/privileges/limits.ts'
import { withArguments } from './local-arguments.ts'
import { processSpecs, withSelection } from './processes.ts'
import { releaseSettings, runSpecFormat, type Limits, type RunSpec } from './runspec-format.ts'

/** `PATH_MAX` of Linux. */
const pathLengthMax = 4_096

/**
 * What may be a path in an argument or a variable: the whole text, the value of an option, and each
 * word of a list, URL or shell command. The state folder is written as `{state}`.
 */
export function pathsIn(text: string): readonly string[] {
  if (text.length > pathLengthMax || text.includes('\0')) return []
  const plain = text.replaceAll(/\$(?:OTA_STATE_DIR\b|\{OTA_STATE_DIR\})/g, '{state}')
  const words = plain.split(/[\s=:,;?'"]+/)
  return [...words, ...[plain, plain.replace(/^[^=/]*=/, '')].filter(isPathWithSpaces)]
    .filter((word) => word.includes('/') || word.includes('{state}'))
    .map((word) => word.replace(/^.*(?=\{state\})|^-\w(?=\/)/, ''))
}

function isPathWithSpaces(text: string): boolean {
  return text.startsWith('/') && text.includes(' ')
}

/** `settings` are the main process's arguments and the values of its variables. */
function dataSettings(
  { image, handover: { sharedFolders = [] } }: OtaJson,
  dataPaths: readonly string[],
  settings: readonly string[]
): Pick<RunSpec, 'dataPaths' | 'sharedFolders'> {
  const onHost = (path: string): string =>
    image ? `{state}/${volumesFolder}${path.replace(/^\{state\}/, containerPaths.state)}` : path
  const inState = image ? settings.flatMap(pathsIn).filter(namesStateFolder) : []
  const declared = [...dataPaths, ...inState]
  return {
    ...(declared.length > 0 && { dataPaths: declared.map(onHost) }),
    ...(sharedFolders.length > 0 && { sharedFolders: sharedFolders.map(onHost) })
  }
}

/** Operator commands that run before and after a version change, outside the jail. */
export interface LocalHooks {
  /** How their exit codes are read. */
  readonly dialect: 'upswell' | 'mender' | 'cosmovisor'
  readonly idle: Argv | null
  readonly idleWhileFailing?: boolean
  readonly before: Argv | null
  /** When `before` runs in a handover that stops the app; null for the home's own moment. */
  readonly beforeWhen: 'running' | 'stopped' | null
  readonly after: Argv | null
  /** Absent unless set, so that the stored hash of these settings stays as it was. */
  readonly finally?: Argv
  readonly timeoutMs: number
}

/** The operator's app settings, which survive every upgrade. */
export interface LocalApp {
  /** Replaces the entire `start` command. */
  readonly command: readonly string[] | null
  /** Added to the end of the command. */
  readonly args?: readonly string[]
  readonly env: Readonly<Record<string, string>>
  /** The variables in which no placeholder is filled in. */
  readonly literalEnv?: readonly string[]
  readonly umask?: number
  /** The processes that this server runs; all by default. */
  readonly processes?: readonly string[]
  /** The `activate` commands that run with the daemon's privileges. */
  readonly allowActivate?: readonly string[]
  /** Ports of the host's loopback interface that an isolated container may reach. */
  readonly hostPorts?: readonly number[]
  /** `host:port` by listen name. */
  readonly listen: Readonly<Record<string, string>>
  readonly handover: 'auto' | 'overlap' | 'exclusive' | 'proxy'
  /** Replaces the release's. */
  readonly startTimeoutMs: number | null
  /** Used if longer than the release's. */
  readonly stopTimeoutMs?: number
  readonly drainMaxMs: number | null
  readonly lingerMs: number | null
  /** In addition to the release's probe; all must pass. */
  readonly probes: readonly Probe[]
  /** Null: use the release's interval. */
  readonly healthIntervalMs: number | null
  readonly limits: Limits
  /** Null: not set by the operator, so the release decides. */
  readonly shadow: CheckRequirement | null
  /** Keeps the name of its configuration key, which enters a stored hash of these settings. */
  readonly phoneHome: CheckRequirement | null
  /** Destinations to remove from the release's `expect`. */
  readonly strike: readonly string[]
  /** A migration is never replaced or left out: this node may only refuse the whole release. */
  readonly migrations: 'run' | 'refuse'
  readonly hooks: LocalHooks
}

/** Timers overflow at 25 days, and a shadow run adds to this time. */
const longestStartMs = 7 * DAY

const noLimits: Limits = { memory: null, pids: null, nofile: null, disk: null }

export const noLocalApp: LocalApp = {
  command: null,
  env: {},
  listen: {},
  handover: 'auto',
  startTimeoutMs: null,
  drainMaxMs: null,
  lingerMs: null,
  probes: [],
  healthIntervalMs: null,
  limits: noLimits,
  shadow: null,
  phoneHome: null,
  strike: [],
  migrations: 'run',
  hooks: {
    dialect: 'upswell',
    idle: null,
    before: null,
    beforeWhen: null,
    after: null,
    timeoutMs: 600_000
  }
}

/** `either`: while the app runs, and again after its stop if that fails. */
export type HookMoment = 'either' | 'running' | 'stopped'

/** The host properties that a release's requirements are checked against. */
export interface HostFacts {
  readonly platform: string
  readonly arch: string
  readonly node: string
  /** Version of this program. */
  readonly daemon: string
}

/** Time limits from the rollout plan. */
export interface Deadlines {
  readonly startMs: number
  readonly trialMs: number
}

export interface Candidate {
  readonly release: string
  readonly ota: OtaJson
  readonly deadlines?: Deadlines | null
  /** Those of an image. */
  readonly volumes?: readonly string[]
}

/** Throws `NOT_ELIGIBLE` if this node cannot or may not run the release. */
export function checkEligibility(ota: OtaJson, local: LocalApp, facts: HostFacts): void {
  const unmet = findUnmet(ota.requires, facts)
  if (unmet !== null) refuse(describeNeed(unmet), unmet.has)
  if (local.migrations === 'refuse' && ota.migrate !== null) {
    refuse('to migrate state', 'an operator who refuses it')
  }
}

/** `mergeRunSpec` after `checkEligibility`. */
export function makeRunSpec(candidate: Candidate, local: LocalApp, facts: HostFacts): RunSpec {
  checkEligibility(candidate.ota, local, facts)
  return mergeRunSpec(candidate, local)
}

/** Throws `CONFIG_INVALID` for a reserved environment variable. */
export function mergeRunSpec(candidate: Candidate, local: LocalApp): RunSpec {
  const { ota, release, volumes = [] } = candidate
  for (const name of Object.keys(local.env)) {
    if (isReservedEnv(name)) {
      throw new OtaError('CONFIG_INVALID', `[app] env may not set the reserved variable ${name}`)
    }
  }
  const { health, network, shadow } = ota
  const spec: RunSpec = {
    v: 1,
    release,
    ...releaseSettings(ota),
    argv: withArguments(local.command ?? ota.start, local.args ?? []),
    ...(local.args && { args: local.args }),
    ...(ota.processes && { processes: processSpecs(ota, local.limits) }),
    env: { ...Object.fromEntries(ota.env), ...local.env },
    ...(local.literalEnv && { literalEnv: local.literalEnv }),
    overridden: local.command !== null,
    ...(local.umask !== undefined && { umask: local.umask }),
    ...listenSettings(ota, local),
    probes: [health.probe, ...local.probes]
      .map((probe) => (probe.tag === 'http' ? withInheritedHeaders(probe, health.probe) : probe))
      .map((probe) => withProxyProtocol(probe, ota)),
    intervalMs: Math.min(health.intervalMs, local.healthIntervalMs ?? Infinity),
    ...handoverClass(candidate, local),
    ...handoverSettings(candidate, local),
    stateClass: ota.state.class === 'none' && volumes.length > 0 ? 'external' : ota.state.class,
    limits: {
      ...lowerLimits(ota.limits, local.limits),
      disk: minLimit(ota.limits.disk, local.limits.disk)
    },
    shadow: { policy: stricter(shadow.policy, local.shadow), windowMs: shadow.windowMs },
    egress: stricter(network.policy, local.phoneHome),
    expect: network.expect.filter((destination) => !local.strike.includes(destination)),
    ...(local.strike.length > 0 && { strike: local.strike })
  }
  const timed = withLocalTimeouts(spec, local)
  return isDataRelease(ota) ? timed : withSelection(timed, local.processes)
}

/** The operator knows how long this machine needs. A stop is never shortened, as that can lose data. */
export function withLocalTimeouts(spec: RunSpec, local: LocalApp): RunSpec {
  const longer = <T extends { readonly stopTimeoutMs: number }>(one: T): T => ({
    ...one,
    stopTimeoutMs: Math.max(one.stopTimeoutMs, local.stopTimeoutMs ?? 0)
  })
  return {
    ...longer(spec),
    ...(spec.processes && { processes: spec.processes.map(longer) }),
    startTimeoutMs: Math.min(local.startTimeoutMs ?? spec.startTimeoutMs, longestStartMs)
  }
}

/** A port that expects a PROXY protocol header also expects it from probes. */
function withProxyProtocol(probe: Probe, { listen }: OtaJson): Probe {
  if (!('listen' in probe)) return probe
  const proxyProtocol = listen.find(({ name }) => name === probe.listen)?.proxyProtocol
  return proxyProtocol === undefined ? probe : { ...probe, proxyProtocol }
}

function listenSettings(
  { handover, level, listen }: OtaJson,
  local: LocalApp
): Pick<RunSpec, 'listen' | 'proxy' | 'hold' | 'trustedProxies' | 'passes'> {
  const proxy = handover.proxy !== 'off' || local.handover === 'proxy'
  return {
    listen: listen.map(({ name, host, port, spares, proxyProtocol }) => ({
      name,
      address: local.listen[name] ?? `${host.includes(':') ? `[${host}]` : host}:${port}`,
      spares,
      ...(proxyProtocol !== undefined && { proxyProtocol })
    })),
    proxy,
    hold: handover.proxy === 'hold',
    ...(handover.trustedProxies && { trustedProxies: handover.trustedProxies }),
    passes: !proxy && level > 0 && listen.length > 0
  }
}

/** Never forces `overlap` on an exclusive release. */
function handoverClass(
  { ota, volumes = [] }: Candidate,
  local: LocalApp
): Pick<RunSpec, 'handover' | 'ownFiles' | 'watchesWrites' | 'dataPaths' | 'sharedFolders'> {
  const { handover } = ota
  if (local.handover === 'exclusive') return { handover: 'exclusive' }
  if (local.handover === 'overlap' && handover.class === 'overlap') return { handover: 'overlap' }
  const choice = handoverChoice(ota, volumes)
  if (choice.tag === 'chosen') return { handover: handover.class }
  if (choice.tag === 'exclusive') return { handover: 'exclusive', ownFiles: choice.ownFiles }
  const words = [...(local.command ?? ota.start), ...(local.args ?? [])]
  const settings = [...words, ...ota.env.values(), ...Object.values(local.env)]
  const places = dataSettings(ota, choice.dataPaths, settings)
  return { handover: 'overlap', watchesWrites: true, ...places }
}

/** The plan can only lengthen the trial. */
function handoverSettings(
  { ota, deadlines }: Candidate,
  local: LocalApp
): Pick<RunSpec, 'startTimeoutMs' | 'observeMs' | 'lingerMs' | 'drainMaxMs' | 'stallMaxMs'> {
  const { handover } = ota
  const trialMs = deadlines?.trialMs ?? 0
  const startMs = deadlines?.startMs ?? Infinity
  return {
    startTimeoutMs: Math.min(ota.startTimeoutMs, startMs),
    observeMs: Math.max(handover.observeMs, trialMs - handover.warmMs),
    lingerMs: local.lingerMs ?? handover.lingerMs,
    drainMaxMs: local.drainMaxMs ?? handover.drainMaxMs,
    stallMaxMs: local.drainMaxMs ?? handover.stallMaxMs
  }
}

function stricter(signed: CheckRequirement, local: CheckRequirement | null): CheckRequirement {
  if (local === null) return signed
  const ranks = ['off', 'prefer', 'require'] as const
  return ranks[Math.max(ranks.indexOf(signed), ranks.indexOf(local))] ?? 'require'
}

/** Null unless it is a regular file. Signers review the file of that name, not a link's target. */
export async function readSignedFile(disk: Disk, path: string): Promise<Uint8Array | null> {
  return (await disk.stat(path))?.type === 'file' ? await disk.read(path) : null
}

/** Reads `ota.json` of a placed tree; `BAD_TREE` if it is missing or breaks a rule. */
export async function readOtaJson(disk: Disk, tree: string): Promise<OtaJson> {
  const bytes = await readSignedFile(disk, join(tree, 'ota.json'))
  if (bytes === null) throw new OtaError('BAD_TREE', `"${tree}" has no ota.json`)
  return decodeOtaJson(bytes)
}

/** Returns false if the file is already up to date. */
export async function writeRunSpec(disk: Disk, path: string, spec: RunSpec): Promise<boolean> {
  const text = json.stringify(runSpecFormat, spec) + '\n'
  const stored = await disk.read(path)
  if (stored !== null && toText(stored) === text) return false
  await disk.writeDurable(path, fromText(text))
  return true
}

/** The run spec of an installed release; `BAD_TREE` if it is not there. */
export async function readRunSpec(disk: Disk, path: string): Promise<RunSpec> {
  const bytes = await disk.read(path)
  if (bytes === null) throw new OtaError('BAD_TREE', `there is no run spec "${path}"`)
  const text = toText(bytes)
  json.rejectNewer(text, `"${path}"`)
  return json.parse(runSpecFormat, text, `"${path}"`)
}

function refuse(need: string, have: string): never {
  throw new OtaError('NOT_ELIGIBLE', `the release needs ${need}, this node has ${have}`)
}
