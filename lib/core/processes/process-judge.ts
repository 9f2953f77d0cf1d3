/**
 * Judges whether the installed version's processes crash more than the previous version's did, or fail their
 * probes. The worst result (a finding) goes to the upgrade's state machine, which may roll back, and the
 * troubles go to `status`. A process's predecessor is the old version's process that it replaces.
 */

import { HOUR, MINUTE, SECOND } from '../base/units.ts'
import type { Event } from '../cutover/events.ts'
import type { CutoverState, ProcessFinding } from '../cutover/state.ts'
import { versionHealth } from '../cutover/version-health.ts'
import { mainProcess } from '../records/ota-json/process-names.ts'
import {
  addCrash,
  addRunTime,
  compareCrashes,
  crashesAtOnce,
  hasCrashedAgain,
  hasOutlastedLoop,
  mayCrashAsBefore,
  noCrashes,
  recycleExit,
  type CrashVerdict
} from './crash-rate.ts'
import {
  followVersion,
  newInstance,
  type CrashRecord,
  type InstanceRecord
} from './crash-record.ts'

/** Stands for the exit of a process that was killed because the machine had no memory left. */
export const starvedExit = 'starved'

/** A new version's crashes are compared with the old one's for this long, as in the canary analysis. */
const watchMs = HOUR
/** A process that had to wait for its predecessor is observed for up to this much longer. */
const makeUpMaxMs = 15 * SECOND
/**
 * The main process is judged here only if it ran this long before its crash. The cutover detects faster
 * loops.
 */
const slowLoopMs = 20 * SECOND

export interface Exit {
  /** The exit code as text, or the name of a signal or an error. */
  readonly exit: string
  /** It ended with code 1 after printing an error, as a program does that has not caught one. */
  readonly isUncaughtError: boolean
  /** Its last output says that it cannot reach another service. */
  readonly loggedConnectionError?: boolean
}

/** One instance of a worker of the installed version, which should run all the time. */
export interface InstanceFacts extends Exit {
  readonly id: number
  readonly name: string
  readonly instance: number
  readonly isUp: boolean
  /** Its crashes since the last observation, of which `exit` describes the last. */
  readonly newCrashes: number
  /** It has crashed several times in a row, each time soon after its start. */
  readonly isFailing: boolean
  /** The process that it replaces ran since the last observation, and may hold a port or a lock. */
  readonly hasPredecessor: boolean
  /** `passed` if it has no probe. */
  readonly probe: 'pending' | 'passed' | 'failed'
}

/** A process that `status` should mention. `unstable`: it has crashed unusually often. */
export interface ProcessTrouble {
  readonly name: string
  readonly state: 'crashing' | 'unhealthy' | 'unstable'
}

export interface Judgement extends Pick<
  Extract<Event, { tag: 'process-finding' }>,
  'finding' | 'facts'
> {
  readonly troubles: readonly ProcessTrouble[]
}

type Subject = Pick<InstanceFacts, 'id' | 'name' | 'instance' | 'probe'>

const main: Subject = { id: 0, name: mainProcess, instance: 1, probe: 'passed' }
const keyOf = ({ name, instance }: Subject): string => `${name}.${instance}`

/** Judges the installed version by observations of its processes. All times are steady times. */
export class ProcessJudge {
  record: CrashRecord
  #instances: readonly InstanceFacts[] = []
  /** By instance id: how long it must still run, because its predecessor has delayed it. */
  readonly #makeUpMs = new Map<number, number>()
  /** The instances whose last crash happened beside their predecessor. */
  readonly #excused = new Set<number>()
  #followedMs: number | null = null
  #observedMs: number | null = null
  #isServing = false
  #isMainRecycling = false
  #mainLoggedConnectionError = false

  constructor(record: CrashRecord) {
    this.record = record
  }

  /** Call it after each step of the cutover. Returns whether the version has changed. */
  follow(state: CutoverState, nowMs: number): boolean {
    const elapsedMs = nowMs - (this.#followedMs ?? nowMs)
    if (this.#isServing) this.#update(main, (known) => addRunTime(known, elapsedMs))
    const before = { ...this.record, ageMs: this.record.ageMs + elapsedMs }
    this.record = followVersion(before, state)
    this.#followedMs = nowMs
    this.#isServing = versionHealth(state).isServing
    return this.record !== before
  }

  observe(instances: readonly InstanceFacts[], nowMs: number): void {
    const elapsedMs = nowMs - (this.#observedMs ?? nowMs)
    const gone = new Set(this.#instances.map(({ id }) => id))
    for (const one of instances) this.#observeInstance(one, gone.delete(one.id) ? elapsedMs : 0)
    for (const id of gone) {
      this.#makeUpMs.delete(id)
      this.#excused.delete(id)
    }
    this.#instances = instances
    this.#observedMs = nowMs
  }

  /** Whether the instance's last crash is put down to its predecessor. */
  isExcused(id: number): boolean {
    return this.#excused.has(id)
  }

  /**
   * Counts a crash of the main process, which was healthy. Returns true if the process is a worker
   * that has only recycled itself in its usual way.
   */
  countMainCrash(
    { exit, isUncaughtError, loggedConnectionError = false }: Exit,
    { isWorker }: { readonly isWorker: boolean }
  ): boolean {
    this.#mainLoggedConnectionError = loggedConnectionError
    this.#update(main, (known) => ({ ...addCrash(known, exit), isBroken: this.record.isStuck }))
    const earlier = this.#previousOf(mainProcess).find(({ isBroken }) => !isBroken)?.crashes ?? []
    const isHabit = exit === recycleExit || earlier.filter((one) => one.exit === exit).length > 1
    this.#isMainRecycling = isWorker && isHabit && !isUncaughtError
    return this.#isMainRecycling && this.#compare(main) !== 'worse'
  }

  judge({ op, failure }: CutoverState): Judgement {
    const { previous, ageMs, isRestart } = this.record
    const isNew = previous !== null && ageMs < watchMs
    const isJudged =
      isNew ||
      op?.state === 'trial' ||
      op?.state === 'stuck' ||
      failure?.kind === 'checking-old-version'
    const lastRunMs = this.#recordOf(main).crashes.at(-1)?.afterMs ?? 0
    const hasMain = this.#isMainRecycling || lastRunMs >= slowLoopMs
    const findings: ProcessFinding[] = []
    const troubles: ProcessTrouble[] = []
    const subjects = [...this.#instances, ...(hasMain ? [main] : [])]
    for (const subject of subjects) {
      const { name } = subject
      const verdict = this.#compare(subject)
      const finding = this.#findingOf(subject, verdict, isJudged)
      if (finding !== null) findings.push(finding)
      const isCrashing = finding?.status === 'crashing'
      const runsAgain = subject.probe === 'passed' && hasOutlastedLoop(this.#recordOf(subject))
      if (isCrashing && runsAgain) troubles.push({ name, state: 'unstable' })
      else if (isCrashing) troubles.unshift({ name, state: 'crashing' })
      else if (finding?.status === 'unready') troubles.unshift({ name, state: 'unhealthy' })
      else if (verdict !== 'usual' && hasCrashedAgain(this.#recordOf(subject)))
        troubles.push({ name, state: 'unstable' })
    }
    const [finding] = ['crashing', 'unready', 'starting'].flatMap((worst) =>
      findings.filter(({ status }) => status === worst)
    )
    const facts = {
      isRecent: isNew && !isRestart,
      loggedConnectionError: this.#loggedConnectionError(finding?.process)
    }
    const isQuiet = finding?.status === 'starting' && subjects.every((one) => this.#isQuiet(one))
    return { finding: isQuiet ? { ...finding, isQuiet } : finding, facts, troubles }
  }

  /** Whether it passes its probe, and has not crashed in the last minute. */
  #isQuiet(subject: Subject): boolean {
    const { crashes, quietMs } = this.#recordOf(subject)
    const isReady = subject.probe === 'passed' && !this.#makeUpMs.has(subject.id)
    return isReady && (crashes.length === 0 || quietMs >= MINUTE)
  }

  #loggedConnectionError(process: string | undefined): boolean {
    if (process === mainProcess) return this.#mainLoggedConnectionError
    return this.#instances.some(
      ({ name, loggedConnectionError }) => name === process && loggedConnectionError
    )
  }

  /** Outside the time in which a version is judged, only a process that does no work counts. */
  #findingOf(subject: Subject, verdict: CrashVerdict, isJudged: boolean): ProcessFinding | null {
    const { id, name: process, probe } = subject
    const { crashes, isBroken } = this.#recordOf(subject)
    const shared = this.#previousOf(process).some((one) => one.isBroken) ? 'baseline-bad' : null
    if (isJudged ? verdict === 'worse' : isBroken && probe !== 'failed') {
      const reason = crashes.at(-1)?.exit === starvedExit ? 'neighbour' : (shared ?? 'crash-loop')
      return { status: 'crashing', process, reason, runMs: crashes.at(-1)?.afterMs ?? 0 }
    }
    if (probe === 'failed') return { status: 'unready', process, reason: shared ?? 'health' }
    const isOpen = verdict === 'suspect' || probe === 'pending' || this.#makeUpMs.has(id)
    return isJudged && isOpen ? { status: 'starting', process } : null
  }

  #observeInstance(facts: InstanceFacts, elapsedMs: number): void {
    const { id, isUp, newCrashes, exit, isUncaughtError, hasPredecessor, isFailing, probe } = facts
    const ranMs = isUp ? elapsedMs : 0
    const owedMs = this.#makeUpMs.get(id) ?? 0
    if (newCrashes > 0 && hasPredecessor) this.#excused.add(id)
    else if (newCrashes > 0) this.#excused.delete(id)
    if (hasPredecessor && this.isExcused(id)) this.#makeUpMs.set(id, makeUpMaxMs)
    else if (hasPredecessor && !isUp)
      this.#makeUpMs.set(id, Math.min(makeUpMaxMs, owedMs + elapsedMs))
    else if (owedMs > ranMs) this.#makeUpMs.set(id, owedMs - ranMs)
    else this.#makeUpMs.delete(id)
    this.#update(facts, (known) => {
      let history = addRunTime(known, ranMs)
      for (let left = hasPredecessor ? 0 : newCrashes; left > 0; left--)
        history = addCrash(history, exit)
      const isInLoop = isFailing && !this.isExcused(id)
      const isError = isUncaughtError || this.record.isStuck || crashesAtOnce(history)
      // A new launcher has yet to count the crashes of a loop that began before it.
      const isStillBroken = known.isBroken && mayCrashAsBefore(history)
      return { ...history, isBroken: probe === 'failed' || (isInLoop && isError) || isStillBroken }
    })
  }

  /** Instances share their jobs unevenly, so what was usual for one is usual for all. */
  #compare(subject: Subject): CrashVerdict {
    const working = this.#previousOf(subject.name).filter(({ isBroken }) => !isBroken)
    const verdicts = new Set(
      (working.length > 0 ? working : [noCrashes]).map((before) =>
        compareCrashes(this.#recordOf(subject), before)
      )
    )
    return verdicts.has('usual') ? 'usual' : verdicts.has('suspect') ? 'suspect' : 'worse'
  }

  #previousOf(name: string): readonly InstanceRecord[] {
    const all = Object.entries(this.record.previous ?? {})
    return all.filter(([key]) => key.startsWith(`${name}.`)).map(([, one]) => one)
  }

  #recordOf(subject: Subject): InstanceRecord {
    return this.record.current[keyOf(subject)] ?? newInstance
  }

  #update(subject: Subject, change: (known: InstanceRecord) => Partial<InstanceRecord>): void {
    const known = this.#recordOf(subject)
    const current = { ...this.record.current, [keyOf(subject)]: { ...known, ...change(known) } }
    this.record = { ...this.record, current }
  }
}
