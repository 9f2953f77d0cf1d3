import { orNull } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { SECOND } from '../../../core/base/units.ts'
import { unlessRefused, type LauncherClient } from '../../launcher/client.ts'
import type { ProcessAction } from '../../launcher/requests.ts'
import type { ProcessesView, ProcessExit, ProcessView } from '../../launcher/types.ts'
import { ProcessHealth, type ProcessHealthDeps } from '../health/process-health.ts'
import type { RunSpec } from '../spec/runspec-format.ts'
import { readRunSpec } from '../spec/runspec.ts'

const trialPollMs = SECOND
const pollMs = 2 * SECOND
const stoppingPollMs = 100
const none: ProcessesView = { active: null, elected: [], instances: [] }

interface ProcessMonitorDeps extends ProcessHealthDeps {
  readonly launcher: () => Pick<LauncherClient, 'request'>
}

/**
 * Follows the workers and scheduled jobs, which the launcher runs and restarts. It asks instead of receiving
 * events, which an older daemon could not read, and only while the release has such processes.
 */
export class ProcessMonitor {
  view = none
  /** That of the installed release. */
  spec: RunSpec | null = null
  /** Called after each poll. */
  onPoll: () => Promise<void> | void = noop
  readonly health: ProcessHealth
  readonly #deps: ProcessMonitorDeps
  /** The pointer for which `spec` was read. */
  #specSeq: number | null = null
  #isPolling = false
  #isClosed = false
  #cancel: () => void = noop

  constructor(deps: ProcessMonitorDeps) {
    this.#deps = deps
    this.health = new ProcessHealth(deps)
  }

  /** Call it after each step of the cutover. */
  watch(): void {
    if (this.#isClosed) return
    this.health.follow()
    if (this.#isPolling) return
    this.#isPolling = true
    this.#poll().catch(inBackground)
  }

  /** Lets these processes run here for `forMs`, of those that run on one server only. */
  async elect(names: readonly string[], forMs: number): Promise<void> {
    await this.#ask({ action: 'elect', names, forMs })
  }

  /** The view then has the run, unless the release is being replaced or an earlier run goes on. */
  async run(name: string, dueMs: number): Promise<void> {
    await this.#ask({ action: 'run', name, dueMs })
  }

  /** The releases from whose folders something runs. */
  async releasesInUse(): Promise<readonly string[]> {
    await this.#ask({ action: 'list' })
    return this.view.instances.filter(isAlive).map(({ release }) => release)
  }

  /** Resolves once no process of a replaced version can write to the state. */
  async stopReplaced(): Promise<void> {
    await this.#ask({ action: 'interrupt' })
    await this.untilGone(({ slot }) => slot === null)
  }

  /** Stops the runs of a scheduled process, and updates `view`. */
  async stopRuns(name: string): Promise<void> {
    await this.#ask({ action: 'stop-run', name })
  }

  /** Whether every process of a replaced version has exited, or does so within `timeMs`. */
  async awaitReplaced(timeMs: number): Promise<boolean> {
    await this.#ask({ action: 'list' })
    return await this.untilGone(({ slot }) => slot === null, timeMs)
  }

  /** False if this monitor was closed, or the time was up, first. */
  async untilGone(isMeant: (view: ProcessView) => boolean, timeMs = Infinity): Promise<boolean> {
    const { clock } = this.#deps
    const endMs = clock.steadyMs() + timeMs
    while (!this.#isClosed && this.view.instances.some((one) => isMeant(one) && isAlive(one))) {
      const waitMs = Math.min(stoppingPollMs, endMs - clock.steadyMs())
      if (waitMs <= 0) return false
      await new Promise<void>((resolve) => void clock.after(waitMs, resolve))
      await this.#ask({ action: 'list' })
    }
    return !this.#isClosed
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#cancel()
    await this.health.close()
  }

  async #poll(): Promise<void> {
    const { clock, disk, home, state } = this.#deps
    const { pointer, op } = state()
    // A handover to new settings writes the run spec before the pointer.
    if (pointer !== null && (pointer.seq !== this.#specSeq || op?.state === 'back')) {
      this.spec = await orNull(() => readRunSpec(disk, home.runSpec(pointer.release)))
    }
    const isFirst = this.#specSeq === null
    this.#specSeq = pointer?.seq ?? 0
    const isNeeded = (): boolean =>
      (this.spec?.processes ?? this.spec?.selected) !== undefined ||
      this.view.instances.some(isAlive)
    if (isFirst || isNeeded()) await this.#ask({ action: 'list' })
    else if (!this.#isClosed) this.health.judge()
    if (!this.#isClosed) await this.onPoll()
    if (this.#isClosed) return
    this.#isPolling =
      isNeeded() || this.health.isUnsettled || this.#specSeq !== (state().pointer?.seq ?? 0)
    if (!this.#isPolling) return
    const delayMs = op?.state === 'trial' ? trialPollMs : pollMs
    this.#cancel = clock.after(delayMs, () => void this.#poll().catch(inBackground))
  }

  async #ask(action: ProcessAction): Promise<void> {
    const reply = await unlessRefused(this.#deps.launcher().request('processes', action))
    if (reply === null || this.#isClosed) return
    const { active, elected, instances } = reply
    const before = this.view.instances
    this.view = { active, elected, instances: this.health.observe(instances, this.spec) }
    this.health.judge()
    for (const now of this.view.instances) {
      const known = before.find(({ id }) => id === now.id)
      if (now.crashes > (known?.crashes ?? 0) && now.failure) this.#onCrash(now, now.failure)
    }
  }

  #onCrash(view: ProcessView, exit: ProcessExit): void {
    const { log, failures, state } = this.#deps
    const { name, release, slot, dueMs } = view
    const { code: exitCode, signal, errno, output } = exit
    const message = `process "${name}" ${describeExit(exit)}`
    log('process-failed', { release, process: name, text: message })
    const isTroubled = view.isFailing || this.health.troubles.some((one) => one.name === name)
    // The record of a release explains its rollback, so a replaced version must not overwrite it.
    if ((slot === state().live && isTroubled) || dueMs !== null) {
      failures.record({ source: 'app', release, message, exitCode, signal, errno, output })
    }
  }
}

export function isRunning({ status }: ProcessView): boolean {
  return status !== 'ended'
}

/** Also true of a scheduled run of which only background tasks remain. */
export function isAlive(view: ProcessView): boolean {
  return isRunning(view) || (view.backgroundPids ?? []).length > 0
}

/** A status report has room for 40 bytes of this. */
export function describeExit(exit: ProcessExit): string {
  const { code, signal, errno, isOutOfMemory, cause, isBackground } = exit
  if (cause === 'request') return 'was stopped on request'
  if (cause === 'limit') return 'left tasks that never ended'
  if (cause === 'timeout') return `${isBackground ? 'left tasks that ' : ''}exceeded its timeout`
  if (errno !== null) return `cannot start (${errno})`
  const how = signal === null ? `exited with code ${code}` : `was killed by ${signal}`
  return isOutOfMemory ? `${how} (out of memory)` : how
}
