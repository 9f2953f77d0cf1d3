/**
 * Starts the installed app when no daemon does, from a record of its last start. The record is written
 * without a schema library, because the launcher loads no packages.
 */
import { readFile, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Log } from '../../core/base/ports.ts'
import { SerialQueue } from '../../core/base/queue.ts'
import type { Limits } from '../sandbox/privileges/limits.ts'
import { withFile } from '../system/files.ts'
import { isSystemError } from '../system/system-errors.ts'
import type { DrainTimeouts } from './sockets/routing.ts'
import { fieldsOf, parseShutdownOptions, parseSpawnOrder, type Request } from './requests.ts'
import { readPointer } from './self-update/home-files.ts'
import type { ShutdownOptions } from './slot.ts'
import type { ContainerOrder, PassOptions, ProbedPorts, ProcessOrder, SpawnOrder } from './types.ts'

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

/** Records how the app was started, so that the next launcher can start it without a daemon. */
export class SavedApps {
  readonly #home: string
  /** Two copies, because `run/` is in no backup and may be lost at a reboot. */
  readonly #committed: readonly string[]
  readonly #trial: string
  /** By path; null for a file that was removed. */
  readonly #written = new Map<string, string | null>()
  readonly #queue = new SerialQueue()
  #trialRelease: string | null = null

  constructor(home: string) {
    this.#home = home
    this.#committed = [join(home, 'run', 'app.json'), join(home, 'app.json')]
    this.#trial = join(home, 'app-trial.json')
  }

  /** The release and data that the pointer names; null if their start is not on record. */
  async installed(): Promise<SavedApp | null> {
    const pointer = readPointer(this.#home)
    if (pointer === null) return null
    for (const path of [...this.#committed, this.#trial]) {
      // A file that is truncated, or was written by another version, counts as missing.
      const app = await readFile(path, 'utf8')
        .then(decodeAppFile)
        .catch(() => null)
      if (app?.order.release === pointer.release && app.order.gen === pointer.gen) return app
    }
    return null
  }

  /** Saves a committed app in the background. */
  save(app: SavedApp): void {
    const { order } = app
    const text = encode(app)
    for (const path of this.#committed) this.#write(path, text)
    if ((this.#trialRelease ?? order.release) === order.release) this.#write(this.#trial, null)
  }

  /** Saves an app that the pointer may name before it is committed. */
  saveTrial(app: SavedApp): void {
    this.#trialRelease = app.order.release
    this.#write(this.#trial, encode(app))
  }

  /** Forgets an installed release that was stopped on purpose; only a daemon restarts it. */
  ended(release: string): void {
    const pointer = readPointer(this.#home)
    if (release === this.#trialRelease) this.#write(this.#trial, null)
    if (pointer?.phase !== 'committed' || pointer.release !== release) return
    for (const path of this.#committed) this.#write(path, null)
  }

  /** Resolves once all that was saved is on disk. */
  async flush(): Promise<void> {
    await this.#queue.idle()
  }

  #write(path: string, text: string | null): void {
    if (this.#written.get(path) === text) return
    this.#written.set(path, text)
    const write = () => (text === null ? rm(path, { force: true }) : replace(path, text))
    this.#queue.run(write).catch((error: unknown) => {
      // Without the file, starting the app just needs a daemon.
      if (!isSystemError(error)) throw error
      this.#written.delete(path)
    })
  }
}

function encode({ order, ...rest }: SavedApp): string {
  // A process first started in `wait` mode must restart live.
  const run = { ...order, ...(order.pass && { pass: { ...order.pass, mode: 'live' as const } }) }
  return encodeAppFile({ ...rest, order: run })
}

async function replace(path: string, text: string): Promise<void> {
  await withFile(`${path}.tmp`, 'w', async (file) => {
    await file.writeFile(text)
    await file.sync()
  })
  await rename(`${path}.tmp`, path)
}

/** How long to wait for a daemon to take control, and then for it to start the app. */
const daemonWaitMs = 60_000
/** Consecutive daemon exits before the launcher starts the app itself. */
const daemonExitsMax = 3
/** The delay before a failed start is tried again. */
const retryMs = 5_000

export interface FallbackStarterDeps {
  readonly apps: Pick<SavedApps, 'installed'>
  readonly log: Log
  /** Opens the app's public addresses. */
  readonly listen: (app: SavedApp) => Promise<void>
  readonly start: (app: SavedApp) => Promise<void>
  /** Sends the traffic to the app, if a daemon has started it and has never routed any. */
  readonly serve: (app: SavedApp) => Promise<void>
}

/**
 * Starts the installed release if no daemon does, for example after a reboot with a damaged key or
 * a read-only disk. It starts nothing once a daemon has started the app, or has chosen not to.
 */
export class FallbackStarter {
  readonly #deps: FallbackStarterDeps
  #isDisabled = false
  #hasDaemon = false
  #daemonExits = 0
  #timer: NodeJS.Timeout | null = null
  #starting: Promise<boolean> | null = null
  #lastError = ''

  constructor(deps: FallbackStarterDeps) {
    this.#deps = deps
  }

  /** Gives a starting daemon one minute to take control. */
  wait(): void {
    this.#after(daemonWaitMs, () => void this.start())
  }

  /** A daemon that stays in control without starting the app has a reason, such as an era. */
  onHello(): void {
    this.#hasDaemon = true
    this.#after(daemonWaitMs, () => this.disable())
  }

  /** Counts an unexpected daemon exit. */
  onDaemonExit(): void {
    if (this.#hasDaemon) this.wait()
    this.#hasDaemon = false
    this.#daemonExits++
    if (this.#daemonExits >= daemonExitsMax) void this.start()
  }

  /** Called when the app is started or the launcher stops. */
  disable(): void {
    this.#isDisabled = true
    if (this.#timer !== null) clearTimeout(this.#timer)
  }

  /** Call it when no daemon is in control. False if there is no app that it may start. */
  async start(): Promise<boolean> {
    this.#hasDaemon = false
    this.#starting ??= this.#start().finally(() => (this.#starting = null))
    return await this.#starting
  }

  async #start(): Promise<boolean> {
    const { apps, log, listen, start, serve } = this.#deps
    const wasDisabled = this.#isDisabled
    const app = await apps.installed()
    if (app === null) return false
    if (wasDisabled) {
      if (!this.#hasDaemon) await serve(app)
      return false
    }
    const { release } = app.order
    if (this.#lastError === '')
      log('no-daemon', { release, text: 'the launcher starts the app by itself' })
    try {
      await listen(app)
      if (this.#isDisabled || this.#hasDaemon) return true
      await start(app)
      this.disable()
    } catch (error) {
      if (!(error instanceof Error)) throw error
      if (error.message !== this.#lastError) log('not-started', { release, message: error.message })
      this.#lastError = error.message
      if (!this.#hasDaemon) this.#after(retryMs, () => void this.start())
    }
    return true
  }

  #after(delayMs: number, action: () => void): void {
    if (this.#timer !== null) clearTimeout(this.#timer)
    if (!this.#isDisabled) this.#timer = setTimeout(action, delayMs).unref()
  }
}
