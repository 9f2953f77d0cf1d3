/** Drives a real launcher directly, and prepares fixture app trees. */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { chmod, cp, mkdir, readFile, realpath, rm, writeFile } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { setTimeout as sleep } from 'node:timers/promises'
import type { TestContext } from 'brittle'
import type { Clock } from '../../../lib/core/base/ports.ts'
import type { Event } from '../../../lib/core/cutover/events.ts'
import type { SlotName } from '../../../lib/core/cutover/state.ts'
import {
  noLocalApp,
  makeRunSpec,
  readOtaJson,
  writeRunSpec
} from '../../../lib/host/deploy/spec/runspec.ts'
import { realClock } from '../../../lib/host/system/clock.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import type { LauncherView } from '../../../lib/host/launcher/types.ts'
import { LauncherClient } from '../../../lib/host/launcher/client.ts'
import {
  ProcessExecutor,
  type MetricListener,
  type ProcessCommand
} from '../../../lib/host/deploy/supervisor/process-executor.ts'
import { Home } from '../../../lib/host/deploy/home/home.ts'
import { distPath } from '../paths.ts'
import { runners } from '../../../lib/host/deploy/runners/registry.ts'
import { noop } from '../../../lib/core/base/noop.ts'

const machine = { platform: 'linux', arch: 'x64', node: '20.20.2', daemon: '0.1.0' }
const idle = ['-e', 'setInterval(() => {}, 60000)']
const launch = fileURLToPath(new URL('./launch.js', import.meta.url))

/** The commands that an app must answer within a few seconds. */
const timedCommands = new Set<ProcessCommand['tag']>(['takeover', 'resume', 'release'])

/** Overrides for `ota.json`. */
export type OtaOverrides = Readonly<Record<string, unknown>>

/**
 * A launcher process controlled through the daemon's process layer. The test issues the commands in
 * place of the cutover state machine.
 */
export class LauncherRig {
  readonly home: Home
  readonly launcher: ChildProcess
  readonly events: Event[] = []
  readonly logs: string[] = []
  /** Metrics received from apps. */
  readonly readings: Parameters<MetricListener>[0][] = []
  #client: LauncherClient | null = null
  #processes: ProcessExecutor | null = null
  #watchers = new Set<() => void>()
  #timerScale = 1
  readonly #clock: Clock = {
    ...realClock(),
    after: (delayMs, fn) => realClock().after(delayMs * this.#timerScale, fn)
  }

  private constructor(path: string, launcher: ChildProcess) {
    this.home = new Home(realDisk(), path)
    this.launcher = launcher
  }

  /**
   * Starts a launcher for a home under `folder` and connects. `wrapper` is prepended to its command
   * line; `node` is the executable for launcher and daemon.
   */
  static async open(
    folder: string,
    wrapper: readonly string[] = [],
    node = process.execPath
  ): Promise<LauncherRig> {
    const path = join(folder, 'home')
    await new Home(realDisk(), path).prepare()
    const [program = '', ...args] = [...wrapper, node, launch, path, await realpath(node), ...idle]
    const child = spawn(program, args, { stdio: 'ignore' })
    const rig = new LauncherRig(path, child)
    await rig.connect()
    return rig
  }

  /** Connects like a newly started daemon. `mapView` can alter the launcher's first reply. */
  async connect(mapView = (view: LauncherView): LauncherView => view): Promise<void> {
    for (;;) {
      try {
        const holder: { processes: ProcessExecutor | null } = { processes: null }
        const opened = await LauncherClient.open(
          this.home.run,
          (event) => holder.processes?.onLauncherEvent(event),
          noop
        )
        this.#client = opened.client
        const processes = new ProcessExecutor({
          clock: this.#clock,
          disk: realDisk(),
          log: this.#log,
          home: this.home,
          runners,
          client: opened.client,
          emit: (event) => this.#emit(event),
          verify: () => Promise.resolve(null),
          read: (reading) => void this.readings.push(reading)
        })
        holder.processes = processes
        this.#processes = processes
        await processes.adopt(mapView(opened.view))
        return
      } catch (error) {
        if (this.launcher.exitCode !== null) throw error
        await sleep(20)
      }
    }
  }

  /** Disconnects, as if the daemon had been killed. */
  async disconnect(): Promise<void> {
    this.#processes?.close()
    await this.#client?.close()
  }

  get processes(): ProcessExecutor {
    if (this.#processes === null) throw new Error('not connected')
    return this.#processes
  }

  get client(): LauncherClient {
    if (this.#client === null) throw new Error('not connected')
    return this.#client
  }

  /** Puts a tree of `fixtures/apps` in place as `release`, with the client library beside it. */
  async install(release: string, app: string, change: OtaOverrides = {}): Promise<void> {
    const tree = this.home.tree(release)
    await makeTree(tree, app, change)
    const ota = await readOtaJson(realDisk(), tree)
    const spec = makeRunSpec({ release, ota }, noLocalApp, machine)
    await writeRunSpec(realDisk(), this.home.runSpec(release), spec)
    await mkdir(join(this.home.path, 'state', '0-1'), { recursive: true, mode: 0o700 })
  }

  /** Gives the app a hundred times as long to answer. `processes.perform` has the real timeouts. */
  async perform(command: ProcessCommand): Promise<void> {
    // The timeout starts before the call returns.
    this.#timerScale = timedCommands.has(command.tag) ? 100 : 1
    const performed = this.processes.perform(command)
    this.#timerScale = 1
    await performed
  }

  async start(slot: SlotName, release: string, mode: 'live' | 'wait' = 'live'): Promise<void> {
    await this.perform({ tag: 'start', slot, release, gen: '0-1', restart: false, mode })
  }

  /** Starts a release, waits until it is healthy and routes to it. */
  async serve(slot: SlotName, release: string): Promise<void> {
    await this.start(slot, release)
    await this.waitFor('healthy', slot)
    await this.perform({ tag: 'route', slot })
  }

  /** Performs an overlapping handover in the state machine's order. */
  async overlap(to: SlotName, release: string): Promise<void> {
    const from = to === 'a' ? 'b' : 'a'
    await this.start(to, release, 'wait')
    await this.waitFor('healthy', to)
    await this.perform({ tag: 'takeover', slot: to })
    await this.waitFor('primary', to)
    await this.perform({ tag: 'route', slot: to })
    await this.perform({ tag: 'release', slot: from })
    await this.waitFor('released', from)
  }

  /** Waits for a matching event, and consumes it along with all earlier ones. */
  async waitFor(tag: Event['tag'], slot?: SlotName): Promise<Event> {
    return await new Promise((done) => {
      const check = (): void => {
        const index = this.events.findIndex((event) => matches(event, tag, slot))
        const [found] = index < 0 ? [] : this.events.splice(0, index + 1).slice(-1)
        if (found === undefined) return
        this.#watchers.delete(check)
        done(found)
      }
      this.#watchers.add(check)
      check()
    })
  }

  async view(): Promise<LauncherView> {
    return await this.client.view()
  }

  async port(name = 'http'): Promise<number> {
    const { listens } = await this.view()
    return Number(listens[name]?.split(':').at(-1))
  }

  async pid(slot: SlotName): Promise<number> {
    const { slots } = await this.view()
    const pid = slots[slot]?.pid
    if (pid === undefined || pid === null) throw new Error(`nothing runs in slot ${slot}`)
    return pid
  }

  async close(): Promise<void> {
    await this.disconnect()
    if (this.launcher.exitCode !== null || this.launcher.signalCode !== null) return
    this.launcher.kill('SIGTERM')
    await once(this.launcher, 'exit')
  }

  readonly #log = (event: string, facts: object = {}): void => {
    this.logs.push(`${event} ${JSON.stringify(facts)}`)
  }

  #emit(event: Event): void {
    this.events.push(event)
    for (const check of this.#watchers) check()
  }
}

/** Opens a rig, by default in a new folder, and closes it at teardown. */
export async function openRig(t: TestContext, folder?: string): Promise<LauncherRig> {
  const rig = await LauncherRig.open(folder ?? (await t.tmp()))
  t.teardown(async () => await rig.close())
  return rig
}

/** A tree of `fixtures/apps` with changes in its `ota.json`, and the client library beside it. */
export async function makeTree(
  tree: string,
  app: string,
  change: OtaOverrides = {}
): Promise<void> {
  await rm(tree, { recursive: true, force: true })
  await cp(resolve('fixtures/apps', app), tree, { recursive: true })
  await vendor(tree)
  const path = join(tree, 'ota.json')
  const ota: unknown = JSON.parse(await readFile(path, 'utf8'))
  await writeFile(path, JSON.stringify(deepMerge(ota, change)))
}

/** Copies the app library into the tree, as `npm install` would. */
async function vendor(tree: string): Promise<void> {
  const folder = join(tree, 'node_modules', 'upswell')
  const from = distPath('lib/library/app')
  await mkdir(folder, { recursive: true })
  await cp(from, join(folder, 'app'), { recursive: true, filter: (path) => !path.endsWith('.ts') })
  const exports = { './app': './app/index.js' }
  const packageJson = { name: 'upswell', type: 'module', version: '0.0.0', exports }
  await writeFile(join(folder, 'package.json'), JSON.stringify(packageJson))
  await chmod(dirname(folder), 0o755)
}

function deepMerge(value: unknown, change: OtaOverrides): unknown {
  const all = new Map<string, unknown>(Object.entries(value ?? {}))
  for (const [key, part] of Object.entries(change)) {
    const isPart = typeof part === 'object' && part !== null && !Array.isArray(part)
    all.set(key, isPart ? deepMerge(all.get(key), part as OtaOverrides) : part)
  }
  return Object.fromEntries(all)
}

function matches(event: Event, tag: Event['tag'], slot: SlotName | undefined): boolean {
  return event.tag === tag && (slot === undefined || ('slot' in event && event.slot === slot))
}
