import { join } from 'node:path'
import { noop } from '../../../core/base/noop.ts'
import { SerialQueue } from '../../../core/base/queue.ts'
import { sleep } from '../../../core/base/sleep.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import { findRow } from '../../../core/blame/blame.ts'
import {
  releaseCommandRows,
  type OldVersionHealth,
  type OtherCommands
} from '../../../core/blame/release-command-rows.ts'
import type { Command } from '../../../core/cutover/commands.ts'
import type { Event } from '../../../core/cutover/events.ts'
import type { Reason } from '../../../core/cutover/failure-reasons.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import {
  listPidFiles,
  removePidFile,
  runningPid,
  startedAt,
  writePidFile
} from '../../launcher/process/pid-files.ts'
import type { NodeFaults } from '../../../core/records/node-faults.ts'
import { versionHealth } from '../../../core/cutover/version-health.ts'
import { stopGroup } from '../../launcher/process/stop.ts'
import { signalGroup } from '../../system/deliver-signal.ts'
import { runsReleaseCommand } from '../../../core/records/authority/pace-extension.ts'
import type { Hook } from '../../../core/records/ota-json/types.ts'
import { readOtaJson } from '../spec/runspec.ts'
import type { FailureRecorder } from '../diagnostics/failure-store.ts'
import type { FileExecutor, ReleaseFacts } from './file-executor.ts'
import { journalReasonOf } from '../diagnostics/journal-reason.ts'
import type { RunnerSet } from '../runner/runner-set.ts'
import { readInstallation, type HomeContext } from '../spec/installation.ts'
import { describeExit, tailChars, type CommandResult } from '../../system/run-bounded.ts'
import { attempt, orNull } from '../../../core/base/errors.ts'
import { probeTimeoutMs } from '../health/health-probe.ts'
import { CommandRepeats, type Answer, type RunFacts } from './command-repeats.ts'

export type RunReleaseCommand = Extract<Command, { tag: 'release-command' }>

export interface ReleaseCommandDeps extends HomeContext {
  readonly files: Pick<FileExecutor, 'verifyInstalled' | 'reapplyConfig' | 'prepareToRun'>
  readonly failures: FailureRecorder
  readonly runners: RunnerSet
  readonly state: () => CutoverState
  /** Whether the installed version's latest probe has failed. */
  readonly hasFailedProbe: () => boolean
  readonly release: (name: string) => ReleaseFacts | null
}

/** `waiting`: for an outage to end. */
export type CommandPhase = 'queued' | 'running' | 'waiting'

/** How this node and the others learn of each other's commands. */
interface Fleet {
  /** The number of nodes that precede this one in a first install. */
  readonly nodesAhead: () => number
  /** What other members have done, which tells whether one of them may hold a lock. */
  readonly others: (release: string) => OtherCommands
  readonly onPhaseChange: () => void
}

/** Null for a success. `abandoned`: the upgrade ended while the command awaited a retry. */
type Outcome = Reason | 'abandoned' | null

const pidFile = 'pid'
/** A command's age is reported in such steps, from the first. */
const ageStepMs = 10 * SECOND
/** From SIGTERM to SIGKILL, when a person ends the command. */
const stopGraceMs = 10 * SECOND
/** Time for status reports to travel in both directions. */
const discoveryMs = 4 * SECOND
/** A node ahead may have gone offline, so each is awaited only this long. */
const turnMs = 2 * MINUTE
/** New nodes that are not connected yet can still collide, and one of them then fails. */
const firstInstallRetriesMs = [5 * SECOND, 15 * SECOND]
/** A first install has its own retries, whatever the command prints. */
const firstInstallRun = {
  hasExited: true,
  mayBeLocked: false,
  lastError: 'unknown',
  mayBeOutage: false,
  oldVersion: 'works',
  sinceRun: 'over'
} as const
/** Holds the message above a long stack trace with its causes. */
const judgedChars = 65_536
/** An app that is probed more rarely does not delay the report of a failure further. */
const probeWaitMaxMs = MINUTE

/**
 * Runs the `release` command of `ota.json`, one at a time. Only its timeout or a person ends it:
 * a halt or a new daemon lets it finish, because an interrupted migration can be hard to repair.
 */
export class ReleaseCommand {
  readonly #deps: ReleaseCommandDeps
  readonly #queue = new SerialQueue()
  readonly #closing = new AbortController()
  readonly #pids: string
  /** Not journaled: a new daemon runs the command again. */
  #succeededOp: number | null = null
  #running: RunReleaseCommand | null = null
  /** The upgrade whose command a person has ended. */
  #stoppedOp: number | null = null
  #phase: CommandPhase | null = null
  #repeats: CommandRepeats | null = null
  #fleet: Fleet = {
    nodesAhead: () => 0,
    others: () => ({ running: 0, runsInChannel: false, hasPredecessor: false }),
    onPhaseChange: noop
  }

  constructor(deps: ReleaseCommandDeps) {
    this.#deps = deps
    this.#pids = join(deps.home.run, 'release-command')
  }

  /** The release whose command is running, and whose folder is therefore in use. */
  get running(): string | null {
    return this.#running?.release ?? null
  }

  /** Includes a command that an earlier daemon started. */
  get fault(): Pick<NodeFaults, 'command'> {
    const { state, forMs } = this.#repeats?.wait ?? this.#currentRun
    if (forMs < ageStepMs && (state === 'running' || state === 'abandoned')) return {}
    const release = this.running ?? ''
    return { command: { release, state, forMs: Math.floor(forMs / ageStepMs) * ageStepMs } }
  }

  /** Ends the command or its wait. It has then failed whatever its exit code. False if none runs. */
  async stop(): Promise<boolean> {
    const pid = runningPid(this.#pids, pidFile)
    if (pid === null && this.#repeats === null) return false
    this.#stoppedOp = this.#running?.op ?? null
    if (pid !== null) await stopGroup(pid, { signal: 'SIGTERM', graceMs: stopGraceMs })
    return true
  }

  get phase(): CommandPhase | null {
    return this.#repeats?.wait ? 'waiting' : this.#phase
  }

  connect(fleet: Fleet): void {
    this.#fleet = fleet
  }

  /** Whether the op's release has a command that has yet to succeed. */
  async isDue(op: number, release: string): Promise<boolean> {
    if (op === this.#succeededOp) return false
    const policy = this.#deps.release(release)?.policy
    const isUpgrade = this.#deps.state().pointer !== null
    if (isUpgrade && policy !== undefined && !runsReleaseCommand(policy)) return false
    // After an error, verification before the command reports or repairs the damage.
    return (await attempt(() => this.#read(release))) !== null
  }

  /** Returns null if the op no longer waits for the command. */
  async perform(command: RunReleaseCommand): Promise<Event | null> {
    return await this.#queue.run(async () => {
      try {
        return await this.#perform(command)
      } finally {
        this.#setPhase(null)
      }
    })
  }

  close(): void {
    this.#closing.abort()
  }

  async #perform(command: RunReleaseCommand): Promise<Event | null> {
    const { op } = command
    const { signal } = this.#closing
    await this.#awaitEarlierCommand()
    if (this.#deps.state().pointer === null) await this.#awaitTurn(op)
    if (!this.#isAwaited(op)) return null
    this.#setPhase('running')
    let reason = op === this.#succeededOp ? null : await this.#attempt(command)
    const judge = (hasRetriesLeft: boolean) =>
      this.#judge(command, { ...firstInstallRun, hasRetriesLeft }).action
    for (const delayMs of firstInstallRetriesMs) {
      if (reason !== 'release-command' || judge(true) !== 'retry-install') break
      await sleep(this.#deps.clock, delayMs, signal)
      if (this.#isAwaited(op)) reason = await this.#attempt(command)
    }
    if (signal.aborted || reason === 'abandoned') return null
    if (reason === 'release-command' && judge(false) === 'skip') {
      this.#deps.log('release-command-skipped', { release: command.release })
    } else if (reason !== null) return { tag: 'failed', op, reason }
    this.#succeededOp = op
    return { tag: 'release-command-done', op }
  }

  /** Asks the table of blame. */
  #judge(
    { op, release }: Pick<RunReleaseCommand, 'op' | 'release'>,
    { hasExited, ...facts }: RunFacts
  ): Answer {
    return findRow(releaseCommandRows, {
      ...facts,
      end: op === this.#stoppedOp ? 'stopped' : hasExited ? 'exit' : 'killed',
      isFirstInstall: this.#deps.state().pointer === null,
      mayBeBehind: this.#mayBeBehind(release)
    })
  }

  /**
   * Whether a later release may have migrated a shared database, which many migration tools then
   * refuse. The other nodes serve from that database, so the health check decides instead. Only a
   * rollback has a command that its upgrades do not run.
   */
  #mayBeBehind(release: string): boolean {
    const { policy, hasLaterCommand = false } = this.#deps.release(release) ?? {}
    return hasLaterCommand || (policy !== undefined && !runsReleaseCommand(policy))
  }

  get #currentRun(): { readonly state: 'running' | 'abandoned'; readonly forMs: number } {
    const isAbandoned = this.#running !== null && !this.#isAwaited(this.#running.op)
    const forMs = runningPid(this.#pids, pidFile) === null ? 0 : this.#ageMs
    return { state: isAbandoned ? 'abandoned' : 'running', forMs }
  }

  /** A short outage fails a probe or two, but ends before the version counts as unhealthy. */
  get #oldVersion(): OldVersionHealth {
    const { status } = versionHealth(this.#deps.state())
    if (status === 'starting' || status === 'stopped') return 'unknown'
    return status === 'working' && !this.#deps.hasFailedProbe() ? 'works' : 'fails'
  }

  get #ageMs(): number {
    return Math.abs(this.#deps.clock.wallMs() - startedAt(this.#pids, pidFile))
  }

  #setPhase(phase: CommandPhase | null): void {
    this.#phase = phase
    if (!this.#closing.signal.aborted) this.#fleet.onPhaseChange()
  }

  #isAwaited(op: number): boolean {
    const current = this.#deps.state().op
    return !this.#closing.signal.aborted && current?.op === op && current.turn === 'upgrade'
  }

  /** A first install is outside the rollout plan, so the nodes of a new fleet take turns here. */
  async #awaitTurn(op: number): Promise<void> {
    const { clock, log } = this.#deps
    const { nodesAhead } = this.#fleet
    const startMs = clock.steadyMs()
    this.#setPhase('queued')
    await sleep(clock, discoveryMs, this.#closing.signal)
    if (nodesAhead() > 0) log('release-command-queued', { ahead: nodesAhead() })
    while (this.#isAwaited(op) && clock.steadyMs() - startMs < nodesAhead() * turnMs) {
      await sleep(clock, SECOND, this.#closing.signal)
    }
  }

  async #attempt(command: RunReleaseCommand): Promise<Outcome> {
    const { release } = command
    this.#running = command
    try {
      return await this.#run(command)
    } catch (error) {
      const reason = journalReasonOf(error)
      if (reason === null || !(error instanceof Error)) throw error
      this.#deps.failures.record({ release, source: 'install', message: error.message })
      return reason
    } finally {
      this.#running = null
      this.#repeats = null
    }
  }

  async #run({ op, release, gen }: RunReleaseCommand): Promise<Outcome> {
    const { log, files, failures, runners } = this.#deps
    const damage = await files.verifyInstalled(release)
    const hook = damage === null ? await this.#read(release) : null
    if (hook === null) return damage
    await files.reapplyConfig(release)
    await files.prepareToRun(release, { isUpgrade: true })
    const app = await readInstallation(this.#deps, { release, gen })
    const { timeoutMs } = hook
    const stop = { signal: 'SIGTERM', graceMs: timeoutMs } as const
    failures.beginAttempt(release)
    log('release-command-started', { release, command: hook.run.join(' ') })
    const { end, output, isAbandoned } = await this.#repeatWhileExcused(
      { op, release },
      async () => {
        const result = await runners.programOf(app.spec).run(app, hook.run, {
          timeMs: timeoutMs,
          outputBytesMax: Infinity,
          keptChars: judgedChars,
          onSpawn: (pid) => writePidFile(this.#pids, pidFile, pid, stop)
        })
        removePidFile(this.#pids, pidFile)
        return result
      }
    )
    const isStopped = op === this.#stoppedOp
    if (end.exit === 0 && !end.timedOut && !isStopped) {
      log('release-command-succeeded', { release })
      return null
    }
    if (isAbandoned) return 'abandoned'
    const message = `the release command ${isStopped ? 'was stopped on request' : describeExit(end, timeoutMs)}`
    log('release-command-failed', { release, message })
    const { exit: exitCode, signal } = end
    if (!this.#closing.signal.aborted)
      failures.record({
        release,
        source: 'hook',
        message,
        exitCode,
        signal,
        output: output.slice(-tailChars)
      })
    return 'release-command'
  }

  /** Only the last run counts. Without a sign of a lock or an outage, the command runs once. */
  async #repeatWhileExcused(
    { op, release }: Pick<RunReleaseCommand, 'op' | 'release'>,
    run: () => Promise<CommandResult>
  ): Promise<CommandResult & { readonly isAbandoned?: true }> {
    const { clock, log, state } = this.#deps
    let lastRow = ''
    this.#repeats = new CommandRepeats({
      clock,
      signal: this.#closing.signal,
      run,
      judge: (facts) => this.#judge({ op, release }, facts),
      others: () => this.#fleet.others(release),
      oldVersion: () => this.#oldVersion,
      probeMs: await this.#probeMs(),
      isAwaited: () => this.#isAwaited(op),
      isStopped: () => op === this.#stoppedOp,
      onAnswer: ({ name: row, action, explanation }, { end }) => {
        // A first install decides about its retries after the failure has been recorded.
        if (row !== lastRow && state().pointer !== null) {
          log('blame', { release, row, action, text: explanation })
          this.#setPhase('running')
        }
        lastRow = row
        if (action === 'repeat') log('release-command-repeated', { release, exitCode: end.exit })
      }
    })
    return await this.#repeats.run()
  }

  /** The time after which the installed version's probe says nothing about an earlier moment. */
  async #probeMs(): Promise<number> {
    const { disk, home, state } = this.#deps
    const { pointer } = state()
    const installed = pointer && (await orNull(() => readOtaJson(disk, home.tree(pointer.release))))
    if (!installed) return 0
    const { health } = installed
    return Math.min(health.intervalMs + probeTimeoutMs(health) + SECOND, probeWaitMaxMs)
  }

  /** A command that outlived its daemon gets the rest of its time. */
  async #awaitEarlierCommand(): Promise<void> {
    const { clock } = this.#deps
    const { signal } = this.#closing
    while (!signal.aborted) {
      const { pid = null, stop = null } = listPidFiles(this.#pids)[0] ?? {}
      if (pid === null) return
      if (this.#ageMs > (stop?.graceMs ?? 0)) signalGroup(pid, 'SIGKILL')
      await sleep(clock, SECOND / 4, signal)
    }
  }

  async #read(release: string): Promise<Hook | null> {
    const { disk, home } = this.#deps
    return (await readOtaJson(disk, home.tree(release))).release ?? null
  }
}
