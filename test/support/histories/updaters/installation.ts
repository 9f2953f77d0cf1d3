/** A user's copy of a program with one of the manual's launchers. */
import { sleep } from '../../../../lib/core/base/sleep.ts'
import { SECOND } from '../../../../lib/core/base/units.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { updateOnce } from '../../../../lib/library/updater/detached.ts'
import type { ProcessEnd } from '../../../../lib/library/updater/io.ts'
import type { Notices } from '../../../../lib/library/subscribe/subscribe-types.ts'
import type { CheckResult, UpdaterOptions } from '../../../../lib/library/updater/types.ts'
import { AppUpdater } from '../../../../lib/library/updater/updater.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { MemoryDisk } from '../../core/memory-disk.ts'
import type { Hub, Version } from './hub.ts'
import { SimulatedProcess, type Machine } from './machine.ts'

/** The three values of `background`. */
export const launchers = ['detached', true, false] as const

/** How a second copy of the app ends, when it finds the app's store or port taken. */
export const secondEnds = ['crash', 'error', 'close', 'fail', 'late crash', 'kill'] as const
type SecondEnd = (typeof secondEnds)[number]

/** Each number is the change to the disk at which that process is killed. */
export interface RunFaults {
  readonly app?: number
  readonly check?: number
  /** The user asks for `--help`, so the app exits before `confirm`. */
  readonly isHelp?: boolean
  /** A further method that the app calls. */
  readonly call?: 'check' | 'apply' | 'fail' | undefined
  /** A signal ends the run. The app may handle it and exit with an error; a shutdown sends none. */
  readonly quit?: { readonly isEarly: boolean; readonly by: 'signal' | 'handler' | 'shutdown' }
  /** The user starts the app again while it runs, once for each entry. */
  readonly seconds?: readonly SecondEnd[]
  /** The user starts it twice at once, the later copy gets the store, and the earlier ends so. */
  readonly losesRace?: 'crash' | 'error' | 'close' | 'fail' | undefined
  /** The user runs it with sudo, before this run. */
  readonly isAfterRoot?: boolean
  readonly choice?: 'pause' | 'resume' | 'skip' | 'unskip' | undefined
}

export class Installation implements Machine {
  readonly hub: Hub
  readonly disk = new MemoryDisk()
  readonly random: SeededRandom
  /** The version of every start, oldest first. */
  readonly started: Version[] = []
  /** The version of every installer that has run. */
  readonly installers = ['1.0.1']
  isOnline = true
  isFull = false
  bootedMs = 0
  /** Whether the last start waited for the network, and whether a quit ended that run. */
  lastRun = { hasWaited: false, hasQuit: false }
  /** The last result of `update`, and the notices at the last start. */
  result: CheckResult | null = null
  notices: Notices = {}
  current: AppUpdater['current'] | null = null
  /** The operations that a run records in the metric `errors`. */
  readings = 20
  traffic = 0
  /** The traffic so far when the user paused; null without a pause. */
  pausedAt: number | null = null
  /** The labels of the versions that the user has skipped. */
  readonly skipped = new Set<string>()
  #options: UpdaterOptions

  constructor(hub: Hub, seed: number, slot: number, background: (typeof launchers)[number]) {
    this.hub = hub
    this.random = new SeededRandom(seed)
    const shipped = { bundled: '/simulated/app', version: '1.0.1' }
    const enrolment = hub.invite === undefined ? {} : { invite: hub.invite, slot }
    this.#options = {
      network: hub.join,
      folder: '/simulated/updates',
      ...shipped,
      ...enrolment,
      background
    }
  }

  get runs(): Version | undefined {
    return this.started.at(-1)
  }

  /** Replaces the launcher and the version that it bundles. */
  reinstall({ label }: Version): void {
    this.installers.push(label)
    this.#options = { ...this.#options, version: label }
  }

  /** One start of the program, and the detached checks that follow it. */
  async run(faults: RunFaults = {}): Promise<void> {
    if (faults.isAfterRoot === true) await this.#runAsRoot()
    const app = new SimulatedProcess(this)
    this.lastRun = { hasWaited: false, hasQuit: false }
    app.changesLeft = faults.app ?? Infinity
    await this.#drive(app, this.#launch(app, faults))
    for (const options of app.detached) {
      const check = new SimulatedProcess(this)
      check.changesLeft = faults.check ?? Infinity
      await this.#drive(check, updateOnce(check.io, check.store, options))
    }
  }

  /** The versions of which the updater has recorded a failure. */
  async failed(): Promise<readonly Version[]> {
    const { failures } = await new SimulatedProcess(this).store.read()
    return this.hub.versions.filter(({ id }) => failures.some((one) => one.release === toZ32(id)))
  }

  async #open(process: SimulatedProcess): Promise<[AppUpdater, Version]> {
    const updater = new AppUpdater(process.io, process.store, { ...this.#options, log() {} })
    await updater.open()
    return [updater, this.hub.versions.find(({ label }) => label === updater.current.label)!]
  }

  async #runAsRoot(): Promise<void> {
    if (this.started.length === 0) return
    const process = new SimulatedProcess(this, { isRoot: true })
    const launch = async (): Promise<void> => {
      const [updater] = await this.#open(process)
      await updater.confirm()
      await updater.update()
      await updater.close()
      process.exit('ok')
    }
    await this.#drive(process, launch())
  }

  /** Runs beside a process that is being driven. */
  async #runSecond(end: SecondEnd): Promise<void> {
    const process = new SimulatedProcess(this)
    await this.#endCopy(process, await this.#open(process), end)
  }

  async #endCopy(
    process: SimulatedProcess,
    [updater, { quality }]: [AppUpdater, Version],
    end: SecondEnd
  ): Promise<void> {
    if (end === 'late crash' && quality !== 'throws at start') await updater.confirm()
    if (end === 'fail') await updater.fail('crash').catch(this.#expectFullDisk)
    if (end === 'close') await updater.close()
    if (end === 'kill') process.kill()
    else
      process.exit(end === 'close' ? 'ok' : end === 'error' || end === 'fail' ? 'error' : 'crash')
    for (const options of process.detached) {
      const check = new SimulatedProcess(this)
      await updateOnce(check.io, check.store, options)
      check.kill()
    }
  }

  async #choose(updater: AppUpdater, choice: RunFaults['choice']): Promise<void> {
    if (this.isFull) return
    const { next } = updater
    if (choice === 'pause') {
      await updater.pause()
      this.pausedAt ??= this.traffic
    } else if (choice === 'resume') {
      this.pausedAt = null
      await updater.resume()
    } else if (choice === 'unskip') {
      this.skipped.clear()
      await updater.unskip()
    } else if (choice === 'skip' && next !== null && (await updater.skip()))
      this.skipped.add(next.label)
  }

  async #launch(process: SimulatedProcess, faults: RunFaults): Promise<void> {
    const { isHelp = false, call, quit, losesRace } = faults
    const { background } = this.#options
    const loser = losesRace && new SimulatedProcess(this)
    const lost = loser && (await this.#open(loser))
    const [updater, version] = await this.#open(process)
    if (losesRace && loser && lost) await this.#endCopy(loser, lost, losesRace)
    this.lastRun.hasWaited = process.hasGoneOnline
    this.notices = updater.notices()
    this.current = updater.current
    this.started.push(version)
    const { quality } = version
    const exit = (end: ProcessEnd): void => process.exit(end)
    if (quality === 'throws at start') return exit('crash')
    if (isHelp) return exit('ok')
    if (quit?.isEarly === true) return this.#quit(process, quit.by)
    await updater.confirm()
    if (quality === 'throws after confirm') return exit('crash')
    if (quality === 'exits after confirm') return exit('error')
    if (quality === 'dies after confirm') return process.kill()
    if (quit !== undefined) return this.#quit(process, quit.by)
    const rate = quality === 'errors' ? 0.5 : 0.01
    for (let i = 0; i < this.readings; i++)
      updater.metric('errors', this.random.next() < rate ? 1 : 0)
    if (background === true) await sleep(process.io.clock, 3 * SECOND)
    if (call === 'check') await updater.check()
    if (call === 'fail') await updater.fail('health').catch(this.#expectFullDisk)
    if (background === false) this.result = await updater.update()
    await this.#choose(updater, faults.choice)
    for (const end of faults.seconds ?? []) await this.#runSecond(end)
    if (call === 'apply') await updater.apply().catch(this.#expectFullDisk)
    if (background !== 'detached') await updater.close()
    return exit('ok')
  }

  #quit(process: SimulatedProcess, by: NonNullable<RunFaults['quit']>['by']): void {
    this.lastRun.hasQuit = by !== 'shutdown'
    if (by !== 'shutdown') return process.signal(by === 'handler' ? 'error' : undefined)
    this.bootedMs = this.hub.clock.wallMs() + 1
    process.kill()
  }

  /** `fail` and `apply` reject if they cannot write, so that a program does not go on as if they had. */
  readonly #expectFullDisk = (error: unknown): void => {
    if (!this.isFull || !isOtaError(error, 'NO_SPACE')) throw error
  }

  /** Advances the clock whenever the process waits for nothing else. Throws what it throws. */
  async #drive(process: SimulatedProcess, work: Promise<void>): Promise<void> {
    const state = { isOver: false }
    const ended = Promise.race([work, process.killed]).finally(() => (state.isOver = true))
    ended.catch(() => {})
    for (;;) {
      await new Promise(setImmediate)
      if (state.isOver) break
      if (!this.hub.clock.step(Infinity)) throw new Error('the updater waits for nothing')
    }
    process.kill()
    await ended
  }
}
