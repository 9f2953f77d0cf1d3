/** A node without a network, which installs one tree in a temporary home. */
import { join } from 'node:path'
import { isOtaError, OtaError } from '../../core/base/errors.ts'
import { noop } from '../../core/base/noop.ts'
import type { Clock, Disk, Log } from '../../core/base/ports.ts'
import { SECOND } from '../../core/base/units.ts'
import type { Command } from '../../core/cutover/commands.ts'
import { nextDeadlineMs } from '../../core/cutover/edges/deadlines.ts'
import type { Event } from '../../core/cutover/events.ts'
import { step } from '../../core/cutover/state-machine.ts'
import type { CutoverState, SlotName } from '../../core/cutover/state.ts'
import type { Step } from '../../core/cutover/step-builder.ts'
import { versionHealth } from '../../core/cutover/version-health.ts'
import type { Artifact } from '../../core/records/authority/release.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import { Launcher } from '../launcher/launcher.ts'
import { listPidFiles } from '../launcher/process/pid-files.ts'
import type { OutputListener } from '../launcher/types.ts'
import { findTagged, signalEach } from '../system/process-tag.ts'
import { signalGroup } from '../system/deliver-signal.ts'
import { Deployer } from './deployer.ts'
import type { DeployerOptions } from './deployer-options.ts'

interface ScratchNodeOptions extends Pick<
  DeployerOptions,
  'home' | 'runners' | 'local' | 'facts' | 'treeDisk'
> {
  readonly clock: Clock
  readonly disk: Disk
  readonly log: Log
  readonly artifact: Artifact
  /** Writes the tree, in place of a download. */
  readonly copyTo: (folder: string) => Promise<void>
  readonly onOutput: OutputListener
}

/** The state is thrown away, so the app gets little time to save it. */
const stopMs = 3 * SECOND
/** A real node may try again after these. */
const failureEvents: ReadonlySet<Event['tag']> = new Set([
  'failed',
  'hash-differs',
  'flip-failed',
  'start-failed',
  'start-timeout',
  'unhealthy',
  'exited'
] as const)

/** Connects the cutover state machine to a deployer and a launcher in this process. */
export class ScratchNode {
  readonly release: string
  readonly deployer: Deployer
  /** The install has failed, or the app has exited or become unhealthy. */
  hasFailed = false
  readonly #options: ScratchNodeOptions
  readonly #launcher: Launcher
  readonly #outcome: Promise<void>
  #settle: (error?: Error) => void = noop
  #state: CutoverState | null = null
  #queue: Promise<void> = Promise.resolve()
  #cancelTick: () => void = noop
  #hasBegunUpgrade = false
  #isClosed = false

  constructor(options: ScratchNodeOptions) {
    const { clock, disk, log, home, runners, local, facts, artifact } = options
    this.#options = options
    this.release = toZ32(artifact.treeDigest)
    this.#outcome = new Promise((resolve, reject) => {
      this.#settle = (error) => (error === undefined ? resolve() : reject(error))
    })
    this.#launcher = new Launcher({ home, daemon: [], stopMs }, log, options.onOutput)
    this.deployer = new Deployer(clock, disk, log, {
      home,
      runners,
      local,
      facts,
      treeDisk: options.treeDisk ?? disk,
      release: (name) => (name === this.release ? artifact : null),
      onLost: noop
    })
  }

  get slot(): SlotName {
    return this.#state?.live ?? 'a'
  }

  /** Resolves when the app passes its probe, when it has failed, or when `signal` aborts. */
  async install(signal: AbortSignal): Promise<void> {
    await this.#launcher.start()
    await this.deployer.ready()
    await this.#apply(this.deployer.recovered)
    if (signal.aborted) return
    signal.addEventListener('abort', () => this.#settle())
    this.deployer.onEvent((event) => this.#dispatch(event))
    this.#dispatch({ tag: 'set-target', release: this.release, kind: 'code' })
    await this.#outcome
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#queue
    this.#cancelTick()
    await this.deployer.close()
    await this.#launcher.stop()
    this.kill()
  }

  /** Ends the app and its commands at once, for a process that is about to exit. */
  kill(): void {
    for (const folder of ['pids', 'verify']) {
      for (const { pid, stop } of listPidFiles(join(this.deployer.home.run, folder))) {
        if (pid !== null) signalGroup(pid, 'SIGKILL')
        if (stop?.tag !== undefined) signalEach(findTagged(stop.tag), 'SIGKILL')
      }
    }
  }

  #dispatch(event: Event): void {
    this.#enqueue(async () => {
      this.hasFailed ||= failureEvents.has(event.tag)
      if (this.hasFailed) this.#settle()
      else if (this.#state !== null)
        await this.#apply(step(this.#state, event, this.#options.clock.wallMs()))
    })
  }

  #enqueue(task: () => Promise<void>): void {
    this.#queue = this.#queue
      .then(async () => (this.#isClosed ? undefined : await task()))
      .catch((error: unknown) => {
        this.hasFailed = true
        this.#settle(
          isOtaError(error) ? error : new OtaError('INTERNAL', String(error), { cause: error })
        )
      })
  }

  async #apply({ state, lines, commands }: Step): Promise<void> {
    const { clock } = this.#options
    await this.deployer.append(lines, state)
    this.#state = state
    for (const command of commands) if (!this.deployer.perform(command)) this.#answer(command)
    if (state.op?.state === 'waiting' && !this.#hasBegunUpgrade) {
      this.#hasBegunUpgrade = true
      this.#dispatch({ tag: 'upgrade', release: this.release, ground: null })
    }
    if (versionHealth(state).isServing) void this.deployer.idle().then(() => this.#settle())
    this.#cancelTick()
    const dueMs = nextDeadlineMs(state)
    if (dueMs === null) return
    const delayMs = Math.max(1, dueMs - clock.wallMs())
    this.#cancelTick = clock.after(delayMs, () => this.#dispatch({ tag: 'tick' }))
  }

  /** What a daemon would answer, but without the release command and the optional pre-install checks. */
  #answer(command: Command): void {
    if (command.tag === 'confirm') {
      this.#dispatch({ tag: 'confirmed', op: command.op, skipsChecks: true })
    } else if (command.tag === 'fetch') {
      this.#enqueue(async () => {
        await this.#options.copyTo(this.deployer.home.work(command.op))
        this.#dispatch({ tag: 'fetched', op: command.op })
      })
    } else if (command.tag === 'report' && command.reason !== null) {
      this.hasFailed = true
      this.#settle()
    }
  }
}
