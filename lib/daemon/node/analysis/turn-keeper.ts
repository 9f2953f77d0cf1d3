/**
 * When a release fails on several nodes, they take turns: one rolls back to test the old version, and if
 * that works, one tries the release again (the second attempt). This file puts this node's step in that
 * procedure into its status, and reads the other members' steps to decide when it may try again.
 *
 * While the node has no step, the same status field (`turn`) reports the app's last crash. Crashes of a
 * release on enough members suspend their passes, unless the old version crashes too.
 */
import { compare } from '../../../core/base/bytes.ts'
import { noop } from '../../../core/base/noop.ts'
import { DAY } from '../../../core/base/units.ts'
import type { TurnRow } from '../../../core/blame/turn-rows.ts'
import { networkRules } from '../../../core/evidence/modes.ts'
import { isCrashStep, type NodeFaults } from '../../../core/records/node-faults.ts'
import { nextWindowMs, type Attempt } from '../../../core/rollout/analysis/driver.ts'
import {
  awaitSecondAttempt,
  renewalMs,
  stepOf,
  type Members,
  type Step
} from '../../../core/rollout/analysis/turns.ts'
import type { AnalysisSettings } from '../../../core/rollout/plan/analysis-settings.ts'
import { crashLifetimeMs } from '../../../core/rollout/progress/suspenders.ts'
import { toZ32 } from '../../../core/trust/z32.ts'
import type { CutoverExecutor } from '../cutover-executor.ts'
import type { NodeDeps, NodeOptions, NodePorts } from '../dependencies.ts'
import { fleetOf } from './analysis-context.ts'

interface TurnKeeperDeps {
  readonly ports: Pick<NodePorts, 'clock'>
  readonly services: Pick<NodeDeps, 'authority' | 'gossip' | 'pool'>
  readonly options: Pick<NodeOptions, 'pair'>
  readonly executor: Pick<CutoverExecutor, 'lastCrash'>
  readonly isCompleted: (release: string) => boolean
  /** Requests a new rollout decision, which calls `follow` again. */
  readonly onChange: () => void
}

/**
 * Only the web process counts, since one job of a shared queue can crash a worker on every member. Exit codes
 * are not compared, since the members' limit of chance already allows for unrelated causes.
 */
interface Crash {
  readonly release: string
  /** `crashed` counts against the release. `old-crashed` does not: its watch is over, or it is a habit. */
  readonly step: 'crashed' | 'old-crashed'
  readonly atMs: number
}

/** If the old version has crashed here within this time, crashes are a habit of the app. */
const habitMs = DAY

/** Nothing is stored, so the members agree anew after a restart of the daemon. */
export class TurnKeeper {
  readonly #deps: TurnKeeperDeps
  /** The attempt after which the node may try the release again. */
  #dueAfter = ''
  #current: { key: string; release: string; step: Step; state: string; sinceMs: number } | null =
    null
  #crash: Crash | null = null
  #published = ''
  #cancelTimer = noop

  constructor(deps: TurnKeeperDeps) {
    this.#deps = deps
  }

  get fault(): Pick<NodeFaults, 'turn'> {
    if (this.#current === null) return this.#crashFault()
    const { release, step } = this.#current
    const isResult = step === 'passed' || step === 'failed'
    const forMs = isResult ? 0 : Math.floor(this.#stepMs / renewalMs) * renewalMs
    return { turn: { release, step, forMs } }
  }

  /** Whether the old version has passed its test here (`works`), and the node awaits its turn to retry. */
  get awaitsOtherAttempt(): boolean {
    return this.#current?.step === 'works' && this.#current.state === 'retrying'
  }

  membersFor(release: string): Members {
    const { services, options } = this.#deps
    const own = options.pair.key
    const isMember = services.pool.memberOf(own) !== null
    const others = fleetOf(services)
      .members()
      .filter(({ key, report }) => compare(key, own) !== 0 && report.hasStopped !== true)
      .map(({ key, ageMs, report: { running, faults } }) => {
        const turn =
          faults?.turn?.release === release && !isCrashStep(faults.turn.step)
            ? faults.turn
            : undefined
        return {
          step: turn?.step ?? '',
          stepMs: turn?.forMs ?? 0,
          ageMs,
          runsRelease: running !== null && toZ32(running) === release,
          isAhead: !isMember || compare(key, own) < 0
        }
      })
    return { others, isOpenNetwork: !networkRules(services.pool).knowsMembers }
  }

  /** A person's command outranks the wait for another member's attempt. */
  overrule(attempt: Attempt): void {
    this.#dueAfter = nameOf(attempt)
  }

  /**
   * Call it whenever the attempt may have changed. While the node awaits its turn for the second attempt, it
   * returns the matching row of the decision table `turnRows`; otherwise null.
   */
  follow(attempt: Attempt | null, settings: AnalysisSettings | null): TurnRow | null {
    const { ports, services, onChange } = this.#deps
    this.#cancelTimer()
    this.#updateCrash(attempt, settings)
    this.#updateStep(attempt, settings)
    let row: TurnRow | null = null
    if (attempt !== null && settings !== null && this.awaitsOtherAttempt) {
      const members = this.membersFor(attempt.release)
      row = awaitSecondAttempt(attempt.analysis, this.#stepMs, members, settings)
      if (row.action === 'retry') this.#dueAfter = nameOf(attempt)
      else this.#cancelTimer = ports.clock.after(settings.windowMs, onChange)
      this.#updateStep(attempt, settings)
    }
    const stated = JSON.stringify(this.fault)
    if (stated !== this.#published) services.gossip.status?.refresh?.()
    this.#published = stated
    return row
  }

  close(): void {
    this.#cancelTimer()
  }

  get #stepMs(): number {
    const nowMs = this.#deps.ports.clock.steadyMs()
    return nowMs - (this.#current?.sinceMs ?? nowMs)
  }

  /** Reports the last crash until it expires, or the signers accept it by widening the rollout after it. */
  #crashFault(): Pick<NodeFaults, 'turn'> {
    if (this.#crash === null) return {}
    const { ports, services } = this.#deps
    const { release, step, atMs } = this.#crash
    const ageMs = ports.clock.steadyMs() - atMs
    const isAccepted = services.authority.trustState.controls.some(
      ({ body }) =>
        body.action === 'widen' &&
        toZ32(body.release) === release &&
        body.head.issuedMs >= ports.clock.wallMs() - ageMs
    )
    const forMs = Math.floor(ageMs / renewalMs) * renewalMs
    return isAccepted || ageMs >= crashLifetimeMs ? {} : { turn: { release, step, forMs } }
  }

  #updateCrash(attempt: Attempt | null, settings: AnalysisSettings | null): void {
    const { executor, isCompleted } = this.#deps
    const [crash, before] = [executor.lastCrash, this.#crash]
    if (crash === null || crash.atMs === before?.atMs) return
    const isAnalysed = attempt?.release === crash.release && settings !== null
    const isWatched =
      !isCompleted(crash.release) ||
      (isAnalysed && nextWindowMs(attempt.analysis, settings) !== null)
    const isHabit =
      before !== null &&
      crash.atMs - before.atMs < habitMs &&
      (before.step === 'old-crashed' || before.release !== crash.release)
    this.#crash = { ...crash, step: isWatched && !isHabit ? 'crashed' : 'old-crashed' }
  }

  #updateStep(attempt: Attempt | null, settings: AnalysisSettings | null): void {
    const step =
      attempt && settings && stepOf(attempt.analysis, settings, this.#dueAfter === nameOf(attempt))
    if (attempt === null || step === null) return void (this.#current = null)
    const { state } = attempt.analysis
    const key = [nameOf(attempt), step, state].join()
    if (key === this.#current?.key) return
    const sinceMs = this.#deps.ports.clock.steadyMs()
    this.#current = { key, release: attempt.release, step, state, sinceMs }
  }
}

function nameOf({ release, id }: Attempt): string {
  return `${release} ${id}`
}
