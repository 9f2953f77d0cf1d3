/**
 * Plays one node through an outage during a rollout, with a person's command at any moment. The
 * rules at the end of the file look only at processes, traffic and the journal's effects.
 */
import { SECOND } from '../../../../lib/core/base/units.ts'
import { nextDeadlineMs } from '../../../../lib/core/cutover/edges/deadlines.ts'
import { awaitsAbort } from '../../../../lib/core/cutover/edges/end-waits.ts'
import type { Event } from '../../../../lib/core/cutover/events.ts'
import { isQuarantined } from '../../../../lib/core/cutover/quarantine.ts'
import type { SlotName } from '../../../../lib/core/cutover/state.ts'
import { installed, releaseA, releaseB, releaseC, type SimulatedHost } from './simulated-host.ts'

export interface Incident {
  readonly handover: 'overlap' | 'exclusive'
  /** What a running process and a starting one do while their version cannot work. */
  readonly running: 'unready' | 'exits'
  readonly starting: 'unready' | 'exits'
  readonly logsConnectionErrors: boolean
  /** A bad release stops working for good at `outageAtS`. */
  readonly isBad: boolean
  readonly migration: 'none' | 'harmless' | 'breaks-old'
  /** Times are in seconds since the node's turn. */
  readonly outageAtS: number
  readonly outageForS: number
  /** `apply` is also what `resume` and `widen --all` send. `next`: the signers' `rollback`. */
  readonly command: 'none' | 'apply' | 'abort' | 'rollback' | 'next'
  readonly commandAtS: number
}

interface Run {
  readonly release: string
  readonly startedS: number
  status: 'starting' | 'healthy' | 'bad'
  failingS: number
}

/** The default `startTimeout` and `badFor`, and the time that the app takes to start. */
const [startTimeoutS, badForS, startS] = [60, 15, 3]
const [commandLimitS, recoveryLimitS] = [30, 180]
const slotNames = ['a', 'b'] as const

/** Returns the rule that the node has broken, or null. `plant` may change each event on its way. */
export function playIncident(
  incident: Incident,
  plant: (event: Event, sim: SimulatedHost) => Event | null = (event) => event
): string | null {
  return new IncidentHost(incident, plant).play()
}

class IncidentHost {
  readonly #incident: Incident
  readonly #plant: (event: Event, sim: SimulatedHost) => Event | null
  readonly #sim: SimulatedHost
  readonly #runs: Record<SlotName, Run | null> = { a: null, b: null }
  #nowS = 0
  #seen = 0
  #target: string | null = releaseB
  #isMigrated = false
  #isAborted = false
  #commandS: number | null = null
  /** The releases that have started or been installed since the command. */
  readonly #tried = new Set<string>()
  #broken: string | null = null

  constructor(incident: Incident, plant: (event: Event, sim: SimulatedHost) => Event | null) {
    this.#incident = incident
    this.#plant = plant
    const start = { [releaseA]: 'silent', [releaseB]: 'silent', [releaseC]: 'silent' } as const
    const command = incident.migration !== 'none' && ({ releaseCommand: 'silent' } as const)
    this.#sim = installed(releaseA, { start, plan: { handover: incident.handover }, ...command })
    const run = { release: releaseA, startedS: -1000, status: 'healthy', failingS: 0 } as const
    this.#runs[this.#sim.state.live] = { ...run }
  }

  play(): string | null {
    const { outageAtS, outageForS, commandAtS } = this.#incident
    const overS = outageAtS + outageForS
    const endS = Math.max(overS + recoveryLimitS, commandAtS + startTimeoutS + commandLimitS)
    let hasRecovered = false
    for (; this.#nowS <= endS && this.#broken === null; this.#nowS++) {
      this.#sim.nowMs += SECOND
      if (this.#nowS === commandAtS) this.#command()
      this.#followRollout()
      for (const slot of slotNames) this.#runProcess(slot)
      for (let left = 9; left > 0 && this.#isDue(); left--) this.#send({ tag: 'tick' })
      this.#checkCommand()
      hasRecovered ||= this.#nowS >= overS && this.#servesFromWorkingVersion()
      if (this.#nowS === overS + recoveryLimitS && !hasRecovered && this.#canRecover())
        this.#broken = 'serves no working version three minutes after the outage'
    }
    return this.#broken
  }

  #isDue(): boolean {
    const { state, nowMs } = this.#sim
    return (nextDeadlineMs(state, nowMs) ?? Infinity) <= nowMs
  }

  get #isOutage(): boolean {
    const { outageAtS, outageForS } = this.#incident
    return this.#nowS >= outageAtS && this.#nowS < outageAtS + outageForS
  }

  /** Whether the version works when there is no outage. */
  #isSound(release: string): boolean {
    const { isBad, migration, outageAtS } = this.#incident
    if (release === releaseA) return !(this.#isMigrated && migration === 'breaks-old')
    return release === releaseC || !isBad || this.#nowS < outageAtS
  }

  #runProcess(slot: SlotName): void {
    const run = this.#runs[slot]
    if (run === null || this.#nowS - run.startedS < startS) return
    if (this.#isSound(run.release) && !this.#isOutage) {
      run.failingS = 0
      if (run.status === 'healthy') return
      run.status = 'healthy'
      return this.#send({ tag: 'healthy', slot })
    }
    const { running, starting, logsConnectionErrors } = this.#incident
    const cause =
      this.#isOutage && logsConnectionErrors && ({ loggedConnectionError: true } as const)
    if ((run.status === 'healthy' ? running : run.status === 'starting' && starting) === 'exits') {
      this.#runs[slot] = null
      this.#sim.kill(slot)
      return this.#send({ tag: 'exited', slot, restarting: false, ...cause })
    }
    const isNew = run.status === 'starting'
    if (run.status === 'bad' || ++run.failingS < (isNew ? startTimeoutS - startS : badForS)) return
    run.status = 'bad'
    this.#send({ tag: isNew ? 'start-timeout' : 'unhealthy', slot, ...cause })
  }

  /** What the daemon does around the cutover: it installs the target whenever nothing forbids that. */
  #followRollout(): void {
    const { state, nowMs } = this.#sim
    const { op, pointer, failure, failedAttempt } = state
    if (this.#isAborted) {
      const isIdle = op?.state !== 'back' && op?.state !== 'stuck'
      if (isIdle || awaitsAbort(state, releaseB))
        this.#send({ tag: 'halted', release: releaseB, why: 'aborted' })
      if (isIdle && pointer?.release === releaseB)
        this.#send({ tag: 'fleet-rollback', release: releaseB, atMs: nowMs, why: 'aborted' })
    }
    const release = this.#target
    if (release === null || pointer?.release === release) return
    if (failure?.kind === 'checking-old-version' && failedAttempt?.release === release) return
    if (op?.release !== release) {
      if (op?.state === 'trial' && this.#runs[state.live]?.status === 'healthy')
        this.#send({ tag: 'keep' })
      if (op !== null) this.#send({ tag: 'superseded', release: op.release })
      // The plan grants one retry.
      if (isQuarantined(state, release, 'own')) this.#send({ tag: 'retry', release })
      return this.#send({ tag: 'set-target', release, kind: 'code' })
    }
    if (op.state !== 'waiting') return
    if (op.turn === 'no') return this.#send({ tag: 'upgrade', release, ground: 'turn' })
    // The release command is repeated until it reaches its database.
    if (this.#isOutage) return
    this.#isMigrated = true
    this.#sim.releasedOp = op.op
    this.#send({ tag: 'release-command-done', op: op.op })
  }

  #command(): void {
    const { command } = this.#incident
    const { op, pointer, failure } = this.#sim.state
    const isWaiting = failure !== null || op?.state === 'stuck' || op?.state === 'back'
    if (command === 'none' || !isWaiting) return
    this.#commandS = this.#nowS
    this.#tried.clear()
    this.#tried.add(pointer?.release ?? '')
    if (command === 'apply') return this.#send({ tag: 'apply', release: releaseB })
    this.#target = command === 'next' ? releaseC : null
    this.#isAborted = command === 'abort'
    if (command === 'rollback') this.#send({ tag: 'rollback' })
    // The signers' rollback runs no release command.
    const { releaseCommand: _, ...rules } = this.#sim.rules
    if (command === 'next') this.#sim.rules = rules
  }

  #send(given: Event): void {
    const sim = this.#sim
    const event = this.#plant(given, sim)
    const answering = sim.routed === null ? null : this.#runs[sim.routed]
    if (event !== null) sim.dispatch(event)
    for (const command of sim.done.slice(this.#seen)) {
      if (command.tag === 'end') this.#runs[command.slot] = null
      if (command.tag === 'flip') this.#tried.add(command.pointer.release)
      if (command.tag !== 'start') continue
      const { slot, release } = command
      this.#runs[slot] = { release, startedS: this.#nowS, status: 'starting', failingS: 0 }
      this.#tried.add(release)
    }
    this.#seen = sim.done.length
    if (answering !== null && answering.status !== 'starting') this.#checkTraffic(answering)
  }

  /** A version that answers requests loses them only to a healthy one, unless a person rejects it. */
  #checkTraffic(before: Run): void {
    const { handover, command } = this.#incident
    const isRejected = this.#commandS !== null && (command === 'abort' || command === 'rollback')
    const { routed } = this.#sim
    if (handover !== 'overlap' || isRejected || (routed !== null && this.#runs[routed] === before))
      return
    if (slotNames.some((slot) => this.#runs[slot]?.status === 'healthy')) return
    this.#broken = 'took the traffic from a version that answers, although none is healthy'
  }

  /** The version that the command asks for starts in time. A start under way may end first. */
  #checkCommand(): void {
    if (this.#commandS === null) return
    const { command } = this.#incident
    const { op } = this.#sim.state
    const wanted = {
      none: '',
      apply: releaseB,
      next: releaseC,
      abort: releaseA,
      rollback: releaseA
    }
    const awaitsCommand = op?.state === 'waiting' && op.turn === 'upgrade'
    if (awaitsCommand) this.#tried.add(op.release)
    if (this.#tried.has(wanted[command])) return
    if (op?.state === 'back' || op?.state === 'cutover') this.#commandS = this.#nowS
    if (this.#nowS - this.#commandS > commandLimitS) this.#broken = `ignored the command ${command}`
  }

  #servesFromWorkingVersion(): boolean {
    const { routed } = this.#sim
    const run = routed === null ? null : this.#runs[routed]
    return run?.status === 'healthy' && this.#isSound(run.release)
  }

  /** Whether a version works that no person has rejected, and that the node has not blamed. */
  #canRecover(): boolean {
    if (this.#commandS !== null && this.#incident.command === 'next') return false
    const mayRunNew = this.#target === releaseB && !isQuarantined(this.#sim.state, releaseB, 'own')
    return this.#isSound(releaseA) || (mayRunNew && this.#isSound(releaseB))
  }
}
