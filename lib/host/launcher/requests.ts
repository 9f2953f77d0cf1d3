/** Validates requests from the daemon, which the launcher does not trust. */
import type { TrafficSplit } from '../../core/records/measurement.ts'
import type { Limits } from '../sandbox/privileges/limits.ts'
import type { RequestWait } from './drain-timeouts.ts'
import { stopSignals } from './types.ts'
import type {
  ContainerOrder,
  PassOptions,
  ProbedPorts,
  ProcessOrder,
  ServingMode,
  SpawnOrder
} from './types.ts'
import { defaultPassOptions } from './start-process.ts'
import type { ShutdownOptions } from './slot.ts'
import type { Isolation } from '../../core/records/image/isolation.ts'
import { processNamePattern } from '../../core/records/ota-json/process-names.ts'
import type { ProxyProtocol } from '../../core/records/ota-json/probes.ts'
import { stopTargets } from '../../core/records/ota-json/stop-target.ts'

export type Request = Readonly<Record<string, unknown>>

const spareMax = 64
const instancesMax = 64

export function parseSlot(value: unknown): 'a' | 'b' {
  if (value !== 'a' && value !== 'b') throw new Error('no such slot')
  return value
}

export function parseSplit(value: unknown): TrafficSplit | null {
  if (value === null) return null
  const { slot, share, sticky } = fieldsOf(value, 'split')
  if (typeof share !== 'number' || share < 0 || share > 1) throw new Error('invalid share')
  return { slot: parseSlot(slot), share, sticky: sticky === true }
}

export function requireString(request: Request, key: string): string {
  const value = request[key]
  if (typeof value !== 'string') throw new Error(`missing ${key}`)
  return value
}

export function servingOf(value: unknown): ServingMode {
  return value === 'hold' || value === 'pass' ? value : 'relay'
}

/** The listen backlog; undefined selects the default. */
export function backlogOf(value: unknown): number | undefined {
  const isUsable = typeof value === 'number' && Number.isInteger(value) && value > 0
  return isUsable ? Math.min(value, 65_535) : undefined
}

export function parseRequestWait(value: unknown): RequestWait {
  const { forMs, stallMaxMs } = fieldsOf(value, 'wait')
  return { forMs: parseCount(forMs) ?? 0, stallMaxMs: parseCount(stallMaxMs) ?? 0 }
}

export function signalOf(value: unknown): NodeJS.Signals {
  const signals = [...stopSignals, 'SIGKILL'] as const
  const found = signals.find((name) => name === value)
  if (found === undefined) throw new Error('no such signal')
  return found
}

export function parseShutdownOptions({ drain, graceMs }: Request): ShutdownOptions {
  const fields: Request = Object(drain)
  const lingerMs = Number(fields['lingerMs'] ?? 0)
  const drainMaxMs = Number(fields['drainMaxMs'] ?? 0)
  const { stallMaxMs } = fields
  const limits = { lingerMs, drainMaxMs, ...(typeof stallMaxMs === 'number' && { stallMaxMs }) }
  return { drain: drain === null ? null : limits, graceMs: Number(graceMs) }
}

export function parseSpawnOrder(run: unknown): SpawnOrder {
  const fields = fieldsOf(run, 'run')
  const argv = parseStrings(fields['argv'])
  if (argv.length === 0) throw new Error('no program')
  const env: [string, string][] = []
  for (const [key, value] of Object.entries(fields['env'] ?? {})) env.push([key, String(value)])
  const stopTarget = stopTargets.find((name) => name === fields['stopTarget'])
  return {
    release: requireString(fields, 'release'),
    gen: requireString(fields, 'gen'),
    argv,
    env: Object.fromEntries(env),
    ...('literalEnv' in fields && { literalEnv: parseStrings(fields['literalEnv']) }),
    cwd: requireString(fields, 'cwd'),
    ...('container' in fields && { container: parseContainer(fields['container']) }),
    ports: parseStrings(fields['ports']),
    ...('ownAddresses' in fields && { ownAddresses: parseStrings(fields['ownAddresses']) }),
    ...('containerPorts' in fields && { containerPorts: parsePorts(fields['containerPorts']) }),
    signal: stopSignals.find((name) => name === fields['signal']) ?? 'SIGTERM',
    ...(stopTarget && { stopTarget }),
    pass: parsePassOptions(fields['pass']),
    hold: fields['hold'] === true,
    proxyProtocol: parseProxyProtocol(fields['proxyProtocol']),
    ...('trustedProxies' in fields && { trustedProxies: parseStrings(fields['trustedProxies']) }),
    limits: parseLimits(fields['limits']),
    ...(typeof fields['umask'] === 'number' && { umask: fields['umask'] & 0o777 }),
    ...(Array.isArray(fields['processes']) && { processes: fields['processes'].map(parseProcess) })
  }
}

function parseProcess(value: unknown): ProcessOrder {
  const fields = fieldsOf(value, 'process')
  const name = requireString(fields, 'name')
  const count = parseCount(fields['count'])
  const runs = (['always', 'elected', 'scheduled'] as const).find((one) => one === fields['runs'])
  if (!processNamePattern.test(name) || count === null || count > instancesMax || !runs) {
    throw new Error('invalid process')
  }
  const graceMs = parseCount(fields['graceMs']) ?? 0
  const run = parseSpawnOrder(fields['run'])
  const timeoutMs = parseCount(fields['timeoutMs'])
  const order = { name, count, runs, overlaps: fields['overlaps'] === true, graceMs, run }
  const probed = 'probed' in fields && { probed: parseProbedPorts(fields['probed']) }
  return { ...order, ...(timeoutMs !== null && { timeoutMs }), ...probed }
}

function parseProbedPorts(value: unknown): ProbedPorts {
  const { addresses, startTimeoutMs } = fieldsOf(value, 'probed')
  return { addresses: parseStrings(addresses), startTimeoutMs: Number(startTimeoutMs) }
}

function parseContainer(value: unknown): ContainerOrder {
  const fields = fieldsOf(value, 'container')
  return {
    argv: parseStrings(fields['argv']),
    user: requireString(fields, 'user'),
    workdir: requireString(fields, 'workdir'),
    volumes: parseStrings(fields['volumes']),
    stopSignal: requireString(fields, 'stopSignal'),
    ...('isolation' in fields && { isolation: parseIsolation(fields['isolation']) })
  }
}

/** The starter refuses whatever the operator has not allowed. */
function parseIsolation(value: unknown): Isolation {
  const { hostPorts, capabilities, devices, mounts, shmBytes } = fieldsOf(value, 'isolation')
  return {
    hostPorts: Object.values(parsePorts(hostPorts)),
    capabilities: parseStrings(capabilities),
    devices: parseStrings(devices),
    mounts: Object.values(fieldsOf(mounts, 'mounts')).map((item) => {
      const mount = fieldsOf(item, 'mount')
      const [source, destination] = [
        requireString(mount, 'source'),
        requireString(mount, 'destination')
      ]
      return { source, destination, isWritable: mount['isWritable'] === true }
    }),
    shmBytes: Number(shmBytes)
  }
}

function parsePorts(value: unknown): Readonly<Record<string, number>> {
  const ports: Record<string, number> = {}
  for (const [name, field] of Object.entries(fieldsOf(value, 'containerPorts'))) {
    const port = parseCount(field)
    if (port === null || port > 65_535) throw new Error('invalid container port')
    ports[name] = port
  }
  return ports
}

function parseProxyProtocol(value: unknown): Readonly<Record<string, ProxyProtocol>> {
  const versions: Record<string, ProxyProtocol> = {}
  for (const [name, version] of Object.entries(fieldsOf(value ?? {}, 'proxyProtocol'))) {
    if (version !== 'v1' && version !== 'v2') throw new Error('unknown PROXY protocol version')
    versions[name] = version
  }
  return versions
}

function parsePassOptions(value: unknown): PassOptions {
  if (value === undefined) return defaultPassOptions
  const { level, mode, sockets, watchdogMs } = fieldsOf(value, 'pass')
  const requested = Array.isArray(sockets) ? sockets : []
  return {
    level: ([0, 1, 2] as const).find((item) => item === level) ?? 0,
    mode: mode === 'wait' ? 'wait' : 'live',
    sockets: requested.map((item) => {
      const fields = fieldsOf(item, 'socket')
      const spares = Number(fields['spares'] ?? 0)
      if (!(Number.isInteger(spares) && spares >= 0 && spares <= spareMax)) {
        throw new Error('invalid number of spares')
      }
      return { name: requireString(fields, 'name'), spares }
    }),
    watchdogMs: typeof watchdogMs === 'number' && watchdogMs > 0 ? watchdogMs : 0
  }
}

function parseLimits(value: unknown): Limits {
  const { memory, pids, nofile } = value === undefined ? {} : fieldsOf(value, 'limits')
  return { memory: parseCount(memory), pids: parseCount(pids), nofile: parseCount(nofile) }
}

function parseCount(value: unknown): number | null {
  return typeof value === 'number' && Number.isSafeInteger(value) && value > 0 ? value : null
}

/** Throws if `value` is not an object. */
export function fieldsOf(value: unknown, label: string): Request {
  if (typeof value !== 'object' || value === null) throw new Error(`missing ${label}`)
  return Object.fromEntries(Object.entries(value))
}

export function parseStrings(value: unknown): readonly string[] {
  return Array.isArray(value) ? value.map(String) : []
}
