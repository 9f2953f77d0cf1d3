/**
 * The commands of `run/launcher.sock`, each with the parser of its request and the type of its reply.
 * The launcher does not trust the daemon, and loads no schema library. The daemon trusts the replies.
 */
import type { TrafficSplit } from '../../core/records/measurement.ts'
import type { Limits } from '../sandbox/privileges/limits.ts'
import type { RequestWait } from './sockets/routing.ts'
import type { RoutePage } from './measure/route-counters.ts'
import type { PublicAddress } from './frontend.ts'
import {
  stopSignals,
  type ContainerOrder,
  type LauncherView,
  type PassOptions,
  type ProbedPorts,
  type ProcessesView,
  type ProcessOrder,
  type SpawnOrder
} from './types.ts'
import { defaultPassOptions } from './process/start.ts'
import type { ShutdownOptions } from './slot.ts'
import type { Isolation } from '../../core/records/image/isolation.ts'
import { processNamePattern } from '../../core/records/ota-json/process-names.ts'
import type { ProxyProtocol } from '../../core/records/ota-json/probes.ts'
import { stopTargets } from '../../core/records/ota-json/stop-target.ts'

export type Request = Readonly<Record<string, unknown>>

const spareMax = 64
const instancesMax = 64

/** `parse` throws if a request is invalid. `reply` only carries a type. */
interface Command<Fields, Reply> {
  readonly parse: (request: Request) => Fields
  readonly reply: Reply | undefined
}

function command<Fields, Reply = void>(
  parse: (request: Request) => Fields,
  reply?: Reply
): Command<Fields, Reply> {
  return { parse, reply }
}

// oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the type is all that it gives
const replies = <Reply>(): Reply | undefined => undefined
const noFields = (): object => ({})

/** A launcher outlives its daemon, so the names of these commands and of their fields must not change. */
export const launcherCommands = {
  /** Takes control. `ControlServer` reads the fields. */
  hello: command(
    (): { proto?: readonly [low: number, high: number] } => ({}),
    replies<LauncherView>()
  ),
  list: command(noFields, replies<LauncherView>()),
  /** Starts the installed release without a daemon. */
  'fall-back': command(noFields),
  /** Reserves a public address for the next `spawn`. The reply has port 0 resolved. */
  listen: command(parseListen, replies<{ addr: string }>()),
  unlisten: command((request) => ({ name: requireString(request, 'name') })),
  /** With no slot, new connections wait. With `wait`, that begins only once long requests have ended. */
  route: command(({ slot, wait }) => ({
    slot: slot === null ? null : parseSlot(slot),
    ...(slot === null && wait !== undefined && { wait: parseRequestWait(wait) })
  })),
  /** Divides the traffic between two versions. */
  split: command(({ split }) => ({ split: parseSplit(split) }), replies<{ applied: boolean }>()),
  /** Reads a page of the request counts by route. */
  routes: command(
    ({ slot, after }) => ({ slot: parseSlot(slot), after: Number(after ?? 0) }),
    replies<RoutePage & { generation: number }>()
  ),
  /** Reads the index of front-end files again. */
  assets: command(noFields),
  /** Checks that no other program listens on a process's private ports. */
  confirm: command(({ slot }) => ({ slot: parseSlot(slot) }), replies<{ isOwn: boolean }>()),
  spawn: command(({ slot, run, restart }) => ({
    slot: parseSlot(slot),
    run: parseSpawnOrder(run),
    restart: restart === true
  })),
  /** Replaces the order from which a running process would be restarted. */
  renew: command(({ slot, run }) => ({ slot: parseSlot(slot), run: parseSpawnOrder(run) })),
  /** Sets whether a process is restarted when it exits. */
  keep: command(({ slot, restart }) => ({ slot: parseSlot(slot), restart: restart === true })),
  /** Writes a line to the app's control stream. */
  send: command(
    (request) => ({ slot: parseSlot(request['slot']), line: requireString(request, 'line') }),
    replies<{ sent: boolean }>()
  ),
  signal: command(
    ({ slot, sig }) => ({ slot: parseSlot(slot), sig: signalOf(sig) }),
    replies<{ sent: boolean }>()
  ),
  /** Has the launcher route to the slot `to` by itself if the process in `on` exits. */
  arm: command(({ on, to }) => ({ on: parseSlot(on), to: parseSlot(to) })),
  disarm: command(noFields),
  processes: command(parseProcessAction, replies<ProcessesView>()),
  /** Sets how the launcher stops the processes that start from now on, and the one in `slot`. */
  manners: command((request): ShutdownOptions & { slot?: 'a' | 'b' | undefined } => ({
    ...parseShutdownOptions(request),
    ...('slot' in request && { slot: parseSlot(request['slot']) })
  })),
  /** Drains and stops a process. */
  end: command((request): ShutdownOptions & { slot: 'a' | 'b'; isUnused?: boolean } => ({
    slot: parseSlot(request['slot']),
    ...parseShutdownOptions(request),
    isUnused: request['isUnused'] === true
  })),
  /** Stops the launcher. With `keep` the app goes on running, or the reply says why it cannot. */
  quit: command(
    ({ app }): { app?: 'keep' | 'stop' } => ({ app: app === 'keep' ? app : 'stop' }),
    replies<{ pid?: number | null; refused?: string }>()
  )
}

type Commands = typeof launcherCommands
export type CommandName = keyof Commands
export type CommandFields<Name extends CommandName> = ReturnType<Commands[Name]['parse']>
export type CommandReply<Name extends CommandName> = Exclude<Commands[Name]['reply'], undefined>
export type CommandHandlers = {
  readonly [Name in CommandName]: (
    fields: CommandFields<Name>
  ) => CommandReply<Name> | Promise<CommandReply<Name>>
}

/** Parses a request and passes it to its handler. Throws if it is invalid, or has no handler. */
export async function handleCommand(
  handlers: Partial<CommandHandlers>,
  name: string,
  request: Request
): Promise<object> {
  if (!Object.hasOwn(handlers, name)) throw new Error(`unknown verb ${name}`)
  // Cast: a handler takes what the parser of the same name returns.
  const handle = handlers[name as CommandName] as (fields: object) => Promise<object | undefined>
  return (await handle(launcherCommands[name as CommandName].parse(request))) ?? {}
}

/** What the daemon can ask about the workers and scheduled jobs. */
export type ProcessAction =
  | { readonly action: 'list' | 'interrupt' }
  | { readonly action: 'activate'; readonly slot: 'a' | 'b' }
  | { readonly action: 'elect'; readonly names: readonly string[]; readonly forMs: number }
  | { readonly action: 'run'; readonly name: string; readonly dueMs: number }
  | { readonly action: 'stop-run'; readonly name: string }

function parseProcessAction(request: Request): ProcessAction {
  const { slot, names, forMs, dueMs } = request
  const action = requireString(request, 'action')
  if (action === 'list' || action === 'interrupt') return { action }
  if (action === 'activate') return { action, slot: parseSlot(slot) }
  if (action === 'elect') return { action, names: parseStrings(names), forMs: Number(forMs) }
  if (action === 'run')
    return { action, name: requireString(request, 'name'), dueMs: Number(dueMs) }
  if (action === 'stop-run') return { action, name: requireString(request, 'name') }
  throw new Error(`unknown action ${action}`)
}

function parseListen(request: Request): PublicAddress {
  const { how, backlog, waitMs } = request
  return {
    name: requireString(request, 'name'),
    addr: requireString(request, 'addr'),
    how: how === 'hold' || how === 'pass' ? how : 'relay',
    backlog: parseCount(backlog) === null ? undefined : Math.min(Number(backlog), 65_535),
    waitMs
  }
}

function parseSlot(value: unknown): 'a' | 'b' {
  if (value !== 'a' && value !== 'b') throw new Error('no such slot')
  return value
}

export function parseSplit(value: unknown): TrafficSplit | null {
  if (value === null) return null
  const { slot, share, sticky } = fieldsOf(value, 'split')
  if (typeof share !== 'number' || share < 0 || share > 1) throw new Error('invalid share')
  return { slot: parseSlot(slot), share, sticky: sticky === true }
}

function requireString(request: Request, key: string): string {
  const value = request[key]
  if (typeof value !== 'string') throw new Error(`missing ${key}`)
  return value
}

function parseRequestWait(value: unknown): RequestWait {
  const { forMs, stallMaxMs } = fieldsOf(value, 'wait')
  return { forMs: parseCount(forMs) ?? 0, stallMaxMs: parseCount(stallMaxMs) ?? 0 }
}

function signalOf(value: unknown): NodeJS.Signals {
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

function parseStrings(value: unknown): readonly string[] {
  return Array.isArray(value) ? value.map(String) : []
}
