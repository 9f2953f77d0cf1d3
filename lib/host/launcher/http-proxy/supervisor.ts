/**
 * Runs the HTTP proxy as a child process of the launcher, sends it commands, and restores its sockets and
 * routing after a crash. It is called the hold proxy because it holds (queues) requests while no version
 * serves.
 */

import { spawn, type ChildProcess } from 'node:child_process'
import { join } from 'node:path'
import { runningNode } from '../../system/proc.ts'
import { isSystemError } from '../../system/system-errors.ts'
import { removePidFile, writePidFile } from '../process/pid-files.ts'
import type { RawSocket } from '../sockets/listening.ts'
import type { DrainLimits, RequestWait, Split } from '../sockets/routing.ts'
import type { Upstream } from './backend.ts'
import type { HoldCounts, TakenRequests } from './proxy.ts'

const script = join(import.meta.dirname, '../hold/main.js')
const restartMs = 200
const settleMs = 2_000
const zeroCounts: HoldCounts = { passed: 0, held: 0, lost: 0, turnedAway: 0 }

export class HoldSupervisor {
  readonly #pids: string
  readonly #onRequests: (...taken: TakenRequests) => void
  readonly #drains = new Map<number, (lost: number) => void>()
  readonly #sockets = new Map<string, () => RawSocket | undefined>()
  readonly #blocked = new Map<string, readonly number[]>()
  #child: ChildProcess | null = null
  #flow: Upstream | null = null
  #split: Split<Upstream> | null = null
  #assetFolder: string | null = null
  #lastId = 0
  /** Totals of earlier proxy processes. */
  #before: HoldCounts = zeroCounts
  #counts: HoldCounts = zeroCounts
  #stopped = false

  /** `onRequests` receives the requests of a process since the previous call. */
  constructor(pids: string, onRequests: (...taken: TakenRequests) => void) {
    this.#onRequests = onRequests
    this.#pids = pids
  }

  get isUsed(): boolean {
    return this.#sockets.size > 0
  }

  get pid(): number | null {
    return this.#child?.pid ?? null
  }

  get counts(): HoldCounts {
    return addCounts(this.#before, this.#counts)
  }

  /** Serves a socket. `socket` is called again after a proxy restart. */
  open(name: string, socket: () => RawSocket | undefined): void {
    if (this.#sockets.has(name)) return
    this.#sockets.set(name, socket)
    if (this.#child === null) this.#start()
    else this.#sendSocket(name, socket)
  }

  /** Resolves once the proxy has closed its copy of the socket. */
  async close(name: string): Promise<void> {
    if (this.#sockets.delete(name)) await this.#request({ do: 'close', name })
  }

  /** Makes the proxy read the folder's index, now and after each restart. */
  loadAssets(folder: string): void {
    this.#assetFolder = folder
    this.#child?.send({ do: 'assets', folder })
  }

  /** Makes requests for these ports of a process wait. */
  block(key: string, ports: readonly number[]): void {
    this.#blocked.set(key, ports)
    this.#child?.send({ do: 'block', key, blocked: ports })
  }

  flow(upstream: Upstream): void {
    this.#flow = upstream
    this.#child?.send({ do: 'flow', ...upstream })
  }

  split(split: Split<Upstream> | null): void {
    this.#split = split
    this.#child?.send({ do: 'split', split })
  }

  /** The proxy may be queueing afterwards, so `hold` or `flow` must follow. */
  async awaitLongRequests(wait: RequestWait): Promise<void> {
    await this.#request({ do: 'await', ...wait })
  }

  /** Starts queueing. Resolves when requests in flight finish, or after `settleMs`. */
  async hold(): Promise<void> {
    this.#flow = null
    await this.#request({ do: 'hold', settleMs })
  }

  /** Resolves with the requests that were cut off. */
  async drain(key: string, { drainMaxMs, stallMaxMs }: DrainLimits): Promise<number> {
    return await this.#request({ do: 'drain', key, drainMaxMs, stallMaxMs })
  }

  async #request(message: object): Promise<number> {
    const child = this.#child
    if (child === null) return 0
    const id = ++this.#lastId
    return await new Promise((resolve) => {
      this.#drains.set(id, resolve)
      child.send({ ...message, id })
    })
  }

  stop(): void {
    this.#stopped = true
    this.#child?.kill('SIGKILL')
  }

  #start(): void {
    let child: ChildProcess
    try {
      child = spawn(runningNode(), [script], {
        stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
        detached: true,
        env: {}
      })
    } catch (error) {
      if (!isSystemError(error)) throw error
      this.#scheduleRestart()
      return
    }
    // Sending to an exited process fails; the `exit` handler deals with it.
    child.on('error', () => undefined)
    // A process that could not be started emits no `exit`, and may lack `send`.
    if (child.pid === undefined) return this.#scheduleRestart()
    this.#child = child
    writePidFile(this.#pids, 'p', child.pid)
    child.on('message', (message) => this.#onMessage(message))
    child.once('exit', () => this.#ended(child))
    if (this.#assetFolder !== null) this.loadAssets(this.#assetFolder)
    for (const [key, ports] of this.#blocked) this.block(key, ports)
    for (const [name, socket] of this.#sockets) this.#sendSocket(name, socket)
    if (this.#flow !== null) child.send({ do: 'flow', ...this.#flow })
    if (this.#split !== null) child.send({ do: 'split', split: this.#split })
  }

  #sendSocket(name: string, socket: () => RawSocket | undefined): void {
    const found = socket()
    // Node's types omit raw handles.
    if (found !== undefined)
      this.#child?.send({ do: 'open', name }, found as never, { keepOpen: true })
  }

  #onMessage(message: unknown): void {
    const fields = new Map<string, unknown>(Object.entries(message ?? {}))
    const counts = fields.get('counts')
    // Messages from the proxy process are trusted.
    if (counts !== undefined) this.#counts = counts as HoldCounts
    const requests = (fields.get('requests') ?? []) as TakenRequests[]
    for (const taken of requests) this.#onRequests(...taken)
    const id = fields.get('drained')
    if (typeof id !== 'number') return
    this.#drains.get(id)?.(Number(fields.get('lost')))
    this.#drains.delete(id)
  }

  #ended(child: ChildProcess): void {
    if (this.#child !== child) return
    this.#child = null
    removePidFile(this.#pids, 'p')
    for (const resolve of this.#drains.values()) resolve(0)
    this.#drains.clear()
    this.#before = this.counts
    this.#counts = zeroCounts
    if (!this.#stopped && this.isUsed) this.#scheduleRestart()
  }

  #scheduleRestart(): void {
    setTimeout(() => {
      if (!this.#stopped && this.#child === null && this.isUsed) this.#start()
    }, restartMs)
  }
}

function addCounts(a: HoldCounts, b: HoldCounts): HoldCounts {
  return {
    passed: a.passed + b.passed,
    held: a.held + b.held,
    lost: a.lost + b.lost,
    turnedAway: a.turnedAway + b.turnedAway
  }
}
