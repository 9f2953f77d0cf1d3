import { execFile } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join, dirname } from 'node:path'
import { createHash } from 'node:crypto'
import { readdir, readFile } from 'node:fs/promises'
import { noop } from '../../../core/base/noop.ts'
import { isCrashLoop, recordExit } from '../../../core/cutover/restart-backoff.ts'
import type { Log } from '../../../core/base/ports.ts'
import type { LauncherView, PackagedDaemon, SlotView } from '../types.ts'
import { handleCommand, type CommandHandlers } from '../requests.ts'
import { runningNode } from '../../system/proc.ts'
import { LauncherServer } from '../control-server.ts'
import { socketPath } from '../unix-socket.ts'
import { findDaemonScript, resetToPackaged, readPointer } from './home-files.ts'

type SlotName = 'a' | 'b'

/** Consecutive starts allowed without taking control. */
const silentMax = 3
/** Starts allowed during a trial, however far apart, as for an app. */
const trialStartsMax = 3
const verifyTimeoutMs = 120_000
const noTraffic = { connections: 0, open: 0, lost: 0 }

export interface DaemonSelectorDeps {
  /** The self-update home. */
  readonly home: string
  readonly own: PackagedDaemon
  readonly log: Log
  /** Replaces the running daemon with the one that `program` returns. */
  readonly exchange: () => void
  readonly starts: () => number
  /** True during an app hand-over, when the daemon must not be replaced. */
  readonly isBusy: () => boolean
}

/**
 * Chooses which daemon runs. The self-update home treats the daemon as an app, and this class acts
 * as its launcher, with two slots but one process. When the old daemon asks to spawn the new one it
 * is stopped, and the new one resumes from the journal. A daemon that crashes, never takes control
 * or is damaged falls back to its predecessor, and finally to the packaged one.
 */
export class DaemonSelector {
  readonly #deps: DaemonSelectorDeps
  readonly #server: LauncherServer
  readonly #slots: Record<SlotName, SlotView | null> = { a: null, b: null }
  /** Releases that this launcher will not start again. */
  readonly #unfit = new Set<string>()
  #packaged = ''
  #live: SlotName = 'a'
  /** The release of the running daemon. */
  #release = ''
  #pid: number | null = null
  #exits: readonly number[] = []
  #silent = 0
  #trialExits = 0
  #isGreeted = false
  #next: { readonly slot: SlotName; readonly release: string; readonly gen: string } | null = null

  constructor(deps: DaemonSelectorDeps) {
    this.#deps = deps
    this.#server = new LauncherServer((command, request) =>
      handleCommand(this.#handlers, command, request)
    )
  }

  /** Selects the first daemon and opens the control socket. */
  async open(): Promise<void> {
    const run = join(this.#deps.home, 'run')
    mkdirSync(run, { recursive: true, mode: 0o700 })
    await this.#followPackage()
    await this.#server.listen(socketPath(run, 'launcher.sock'))
  }

  /** Starts over if the package has changed, so that its daemon takes precedence. */
  async #followPackage(): Promise<void> {
    const { home, own, log } = this.#deps
    const packaged = await packagedName(own.script, own.version)
    if (packaged === this.#packaged) return
    if (resetToPackaged(home, packaged)) log('own-daemon-begun', { packaged })
    this.#packaged = packaged
    this.#next = null
    this.#slots.b = null
    const pointer = readPointer(home)
    // A daemon on trial is started by its predecessor, which counts the starts.
    const isOnTrial = pointer?.phase === 'trial'
    const first = isOnTrial ? pointer.prev?.release : pointer?.release
    this.#select('a', first ?? this.#packaged, pointer?.gen ?? '0-1')
  }

  close(): void {
    this.#server.close()
  }

  /** The command line of the next daemon, derived from the packaged one. */
  async program(packaged: readonly string[]): Promise<readonly string[]> {
    // `open` has just done this for the first daemon, unless it has failed.
    if (this.#deps.starts() > 0 || this.#packaged === '') await this.#followPackage()
    const next = this.#next
    this.#next = null
    if (next !== null) this.#select(next.slot, next.release, next.gen)
    while (this.#release !== this.#packaged) {
      const tree = join(this.#deps.home, 'versions', this.#release)
      const script = findDaemonScript(tree)
      if (script !== null && (await this.#verify(tree))) {
        return packaged.map((arg) => (arg === this.#deps.own.script ? script : arg))
      }
      this.#fallBack('damaged')
    }
    return packaged
  }

  /** Records a start. True for a self-updated daemon, which must take control in time. */
  started(pid: number): boolean {
    this.#pid = pid
    this.#isGreeted = false
    this.#set(this.#live, { status: 'up', pid })
    return this.#release !== this.#packaged
  }

  /** Records that the daemon took control, having read its configuration, keys and journal. */
  onHello(): void {
    this.#isGreeted = true
    this.#silent = 0
  }

  get hasTakenControl(): boolean {
    return this.#isGreeted
  }

  /** Handles an unexpected exit; `final` if a restart cannot help. True after a fallback. */
  exited(final: boolean, nowMs: number): boolean {
    this.#pid = null
    this.#next = null
    this.#exits = recordExit(this.#exits, nowMs)
    if (this.#release === this.#packaged) return false
    this.#silent = this.#isGreeted ? 0 : this.#silent + 1
    const { length } = this.#exits
    this.#deps.log('own-daemon-exited', {
      release: this.#release,
      silent: this.#silent,
      exits: length
    })
    const pointer = readPointer(this.#deps.home)
    if (pointer?.phase === 'trial' && pointer.release === this.#release) this.#trialExits++
    const hasStartsLeft = this.#silent < silentMax && this.#trialExits < trialStartsMax
    if (!final && hasStartsLeft && !isCrashLoop(this.#exits)) return false
    this.#fallBack('does not stay up')
    return true
  }

  /** Performs a pending replacement once no app hand-over is in progress. */
  reconcile(): void {
    if (this.#next !== null && !this.#deps.isBusy()) this.#deps.exchange()
  }

  readonly #handlers: Partial<CommandHandlers> = {
    hello: () => this.#view(),
    list: () => this.#view(),
    spawn: ({ slot, run }) => this.#spawn(slot, run),
    end: ({ slot }) => this.#end(slot),
    // A daemon has no addresses or control stream, and is always restarted.
    keep: noop,
    route: noop,
    arm: noop,
    disarm: noop,
    manners: noop
  }

  #spawn(
    slot: SlotName,
    { release, gen }: { readonly release: string; readonly gen: string }
  ): void {
    const { log } = this.#deps
    this.#slots[slot] = slotView({ release, gen })
    if (release === this.#release && this.#pid !== null) {
      this.#live = slot
      this.#set(slot, { status: 'up', pid: this.#pid })
      this.#server.emit({ slot, what: 'started', pid: this.#pid, ports: {} })
    } else if (this.#unfit.has(release)) {
      this.#set(slot, { status: 'down' })
      this.#server.emit({ slot, what: 'spawn-failed', errno: 'ECHILD' })
    } else {
      log('own-daemon-next', { release })
      this.#next = { slot, release, gen }
      this.reconcile()
    }
  }

  /** Reports the slot as ended; the process runs until it has a successor. */
  #end(slot: SlotName): void {
    this.#slots[slot] = null
    if (this.#next?.slot === slot) this.#next = null
    this.#server.emit({ slot, what: 'ended', lost: 0 })
  }

  /** Marks the running release unfit and selects its predecessor. */
  #fallBack(reason: string): void {
    const failed = this.#release
    this.#unfit.add(failed)
    const pointer = readPointer(this.#deps.home)
    const before = pointer?.release === failed ? pointer.prev?.release : undefined
    const isFit = before !== undefined && !this.#unfit.has(before)
    const release = isFit ? before : this.#packaged
    this.#deps.log('own-daemon-left', { release: failed, why: reason, to: release })
    this.#set(this.#live, { status: 'down', pid: null, exits: this.#exits })
    const gen = this.#slots[this.#live]?.gen ?? '0-1'
    this.#select(this.#live === 'a' ? 'b' : 'a', release, gen)
  }

  #select(slot: SlotName, release: string, gen: string): void {
    this.#live = slot
    this.#release = release
    this.#exits = []
    this.#silent = 0
    this.#trialExits = 0
    this.#slots[slot] = slotView({ release, gen })
  }

  #set(slot: SlotName, change: Partial<SlotView>): void {
    const view = this.#slots[slot]
    if (view !== null) this.#slots[slot] = { ...view, ...change }
  }

  /** The packaged program verifies the tree before any code in it runs. */
  async #verify(tree: string): Promise<boolean> {
    const { own, log } = this.#deps
    return await new Promise((resolve) => {
      const args = [own.script, 'verify', tree]
      execFile(runningNode(), args, { timeout: verifyTimeoutMs }, (error, _, stderr) => {
        if (error !== null) log('own-daemon-damaged', { tree, said: stderr.slice(0, 400) })
        resolve(error === null)
      })
    })
  }

  #view(): LauncherView {
    return {
      pid: process.pid,
      daemonStarts: this.#deps.starts(),
      slots: { ...this.#slots },
      routed: this.#live,
      armed: null,
      listens: {},
      traffic: { a: noTraffic, b: noTraffic },
      refused: 0,
      hold: null
    }
  }
}

function slotView(version: Pick<SlotView, 'release' | 'gen'>): SlotView {
  return {
    ...version,
    tree: version.release,
    status: 'up',
    pid: null,
    ports: {},
    restart: true,
    exits: [],
    level: 0,
    live: true,
    inc: null,
    word: null,
    dropped: 0
  }
}

const alphabet = 'ybndrfg8ejkmcpqxot1uwisza345h769'
const letters = 52

/**
 * A release-style name for the packaged daemon, hashed from its version and scripts. File times are
 * unreliable in packages and images. `script` is its `bin/ota-node.js`.
 */
export async function packagedName(script: string, version: string): Promise<string> {
  const folder = dirname(dirname(script))
  const sum = createHash('sha256').update(`${version}\n`)
  for (const name of await programsIn(folder)) {
    const bytes = await readFile(join(folder, name))
    sum.update(`${name} ${bytes.length}\n`).update(bytes)
  }
  return nameOf(sum.digest('hex'))
}

async function programsIn(folder: string): Promise<readonly string[]> {
  const found: string[] = []
  for (const part of ['bin', 'lib']) {
    const names = await readdir(join(folder, part), { recursive: true })
    found.push(...names.filter((name) => name.endsWith('.js')).map((name) => join(part, name)))
  }
  return found.toSorted((a, b) => (a < b ? -1 : 1))
}

/** Encodes 32 bytes in z-base-32, because the launcher does not load `trust`. */
function nameOf(hex: string): string {
  let rest = BigInt(`0x${hex}`) << 4n
  let name = ''
  for (let at = 0; at < letters; at++) {
    name = `${alphabet[Number(rest & 31n)] ?? ''}${name}`
    rest >>= 5n
  }
  return name
}
