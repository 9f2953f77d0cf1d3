/** The format of `run/app.json`, written without a schema library: the launcher loads no packages. */
import type { Limits } from '../sandbox/privileges/limits.ts'
import { parseShutdownOptions, fieldsOf, parseSpawnOrder, type Request } from './requests.ts'
import type { ContainerOrder, PassOptions, ProbedPorts, ProcessOrder, SpawnOrder } from './types.ts'
import type { DrainTimeouts } from './drain-timeouts.ts'
import type { ShutdownOptions } from './slot.ts'

/** Everything needed to start the app without a daemon. */
export interface SavedApp {
  readonly order: SpawnOrder
  /** The original `listen` requests. */
  readonly listens: readonly Request[]
  readonly ending: ShutdownOptions
}

/** The stored name of every property of `T`. These strings must never change. */
type Names<T> = Readonly<Record<keyof T, string>>

const orderNames: Names<SpawnOrder> = {
  release: 'release',
  gen: 'gen',
  argv: 'argv',
  env: 'env',
  literalEnv: 'literalEnv',
  cwd: 'cwd',
  container: 'container',
  ports: 'ports',
  ownAddresses: 'ownAddresses',
  containerPorts: 'containerPorts',
  signal: 'signal',
  stopTarget: 'stopTarget',
  hold: 'hold',
  proxyProtocol: 'proxyProtocol',
  trustedProxies: 'trustedProxies',
  pass: 'pass',
  limits: 'limits',
  umask: 'umask',
  processes: 'processes'
}
const processNames: Names<ProcessOrder> = {
  name: 'name',
  count: 'count',
  runs: 'runs',
  overlaps: 'overlaps',
  graceMs: 'graceMs',
  timeoutMs: 'timeoutMs',
  probed: 'probed',
  run: 'run'
}
const probedNames: Names<ProbedPorts> = { addresses: 'addresses', startTimeoutMs: 'startTimeoutMs' }
const containerNames: Names<ContainerOrder> = {
  argv: 'argv',
  user: 'user',
  workdir: 'workdir',
  volumes: 'volumes',
  stopSignal: 'stopSignal',
  outlivesCommand: 'outlivesCommand',
  isolation: 'isolation'
}
const passNames: Names<PassOptions> = {
  level: 'level',
  mode: 'mode',
  sockets: 'sockets',
  watchdogMs: 'watchdogMs'
}
const socketNames: Names<PassOptions['sockets'][number]> = { name: 'name', spares: 'spares' }
const limitNames: Names<Limits> = { memory: 'memory', pids: 'pids', nofile: 'nofile' }
const endingNames: Names<ShutdownOptions> = { drain: 'drain', graceMs: 'graceMs', allMs: 'allMs' }
const drainNames: Names<DrainTimeouts> = {
  lingerMs: 'lingerMs',
  drainMaxMs: 'drainMaxMs',
  stallMaxMs: 'stallMaxMs'
}

function stored<T extends object>(value: T, names: NoInfer<Names<T>>): object {
  // `Names<T>` has exactly the keys of `T`.
  const keys = Object.keys(names) as (keyof T)[]
  return Object.fromEntries(keys.map((key) => [names[key], value[key]]))
}

function storedOrder(order: SpawnOrder): object {
  const { container, pass, limits, processes } = order
  return {
    ...stored(order, orderNames),
    container: container && stored(container, containerNames),
    pass: pass && {
      ...stored(pass, passNames),
      sockets: pass.sockets.map((socket) => stored(socket, socketNames))
    },
    limits: limits && stored(limits, limitNames),
    processes: processes?.map((one) => ({
      ...stored(one, processNames),
      probed: one.probed && stored(one.probed, probedNames),
      run: storedOrder(one.run)
    }))
  }
}

export function encodeAppFile(app: SavedApp): string {
  const { drain } = app.ending
  return JSON.stringify({
    run: storedOrder(app.order),
    listens: app.listens,
    ending: { ...stored(app.ending, endingNames), drain: drain && stored(drain, drainNames) }
  })
}

/** Validates the file like a request from a daemon; throws if it is invalid. */
export function decodeAppFile(text: string): SavedApp {
  const fields = fieldsOf(JSON.parse(text), 'app')
  const listens: unknown[] = Array.isArray(fields['listens']) ? fields['listens'] : []
  return {
    order: parseSpawnOrder(fields['run']),
    listens: listens.map((listen) => fieldsOf(listen, 'address')),
    ending: parseShutdownOptions(fieldsOf(fields['ending'], 'ending'))
  }
}
