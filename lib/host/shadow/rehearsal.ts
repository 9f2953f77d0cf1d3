import { join } from 'node:path'
import type { Clock, Disk, Log } from '../../base/ports.ts'
import { SerialQueue } from '../../base/queue.ts'
import type { Command } from '../../cutover/commands.ts'
import type { Event } from '../../cutover/events.ts'
import type { Reason } from '../../cutover/reasons.ts'
import { readRunSpec } from '../app/runspec.ts'
import type { FailureRecorder } from '../diagnostics/failures.ts'
import type { Home } from '../files/home.ts'
import type { Jail, JailFound } from '../jail/jail.ts'
import { reasonOf } from '../performer.ts'
import type { Freezer } from '../snapshot/take.ts'
import { judgeShadow, type Judged } from './judge.ts'
import { dropShadowReports, keepShadowReport, type Answer, type ShadowReport } from './report.ts'
import { skippedShadow } from './run.ts'
import { ShadowRunner, type ShadowResult } from './runner.ts'
import type { StateWork } from '../state/work.ts'
import { stateFor, type Shown } from './state.ts'

/** What is asked before a hand-over; `from` is what runs, null at a first install. */
export type RehearsalCommand = Extract<
  Command,
  { tag: 'snapshot' | 'rehearse' | 'shadow' | 'end-shadow' }
>
type Asked<T extends RehearsalCommand['tag']> = Extract<RehearsalCommand, { tag: T }>

export interface RehearsalOptions {
  readonly home: Home
  readonly failures?: FailureRecorder
  /** Migrates and checks a copy: the part of whoever knows about state. */
  readonly state: Pick<StateWork, 'rehearse'>
  /** Hashes an installed tree again; a reason if it is not what was signed. */
  readonly verify: (release: string) => Promise<Reason | null>
  /** The running app, for a copy of its state; null: it does not run. */
  readonly app: () => Freezer | null
  /** What is told beside the answers: `shadow-ready`. */
  readonly onEvent: (event: Event) => void
  readonly jail: () => Promise<JailFound>
  /** Whether all destinations can be named here, or only packets counted, or neither. */
  readonly watches: (jail: Jail) => Promise<'full' | 'count' | null>
  /** How much longer a shadow may take than all its parts; left out: two minutes. */
  readonly slackMs?: number
  /** Of a state that is copied byte by byte. */
  readonly copyMax?: number
}

interface Shadowing {
  readonly op: number
  readonly ending: AbortController
  readonly ended: Promise<unknown>
}

/**
 * Performs what comes before a hand-over and touches nothing that is live: the copy of the state,
 * the rehearsal on it, and the shadow. All commands may be told again; `end-shadow` undoes them.
 */
export class Rehearsal {
  readonly #clock: Clock
  readonly #disk: Disk
  readonly #log: Log
  readonly #at: RehearsalOptions
  #shown: (Shown & { readonly op: number }) | null = null
  #shadowing: Shadowing | null = null
  readonly #queue = new SerialQueue()

  constructor(clock: Clock, disk: Disk, log: Log, options: RehearsalOptions) {
    this.#clock = clock
    this.#disk = disk
    this.#log = log
    this.#at = options
  }

  /**
   * The answer, null where there is none: `end-shadow`, and a shadow that it cut short. May be
   * called while another command is under way: copies are made one after the other, and a shadow
   * goes on beside whatever else is done until it ends or is ended.
   */
  async perform(command: RehearsalCommand): Promise<Event | null> {
    if (command.tag === 'shadow') {
      await this.#queue.idle()
      return await this.#answer(command)
    }
    return await this.#queue.run(async () => await this.#answer(command))
  }

  /** Ends the shadow of an op and drops its copies; null: of whichever is there. */
  async end(op: number | null): Promise<void> {
    await this.#queue.run(async () => await this.#drop(op))
  }

  async #answer(command: RehearsalCommand): Promise<Event | null> {
    try {
      switch (command.tag) {
        case 'snapshot':
          return await this.#snapshot(command)
        case 'rehearse':
          return await this.#rehearse(command)
        case 'shadow':
          return await this.#shadow(command)
        case 'end-shadow':
          await this.#drop(command.op)
          return null
        default:
          return null
      }
    } catch (error) {
      const reason = reasonOf(error)
      if (reason === null || command.tag === 'end-shadow') throw error
      const message = error instanceof Error ? error.message : reason
      this.#at.failures?.record({ release: command.release, source: 'shadow', message })
      this.#log('rehearsal-failed', { op: command.op, what: command.tag, reason })
      return { tag: 'failed', op: command.op, reason }
    }
  }

  async #drop(op: number | null): Promise<void> {
    await this.#stop(op)
    if (op === null || this.#shown?.op === op) this.#shown = null
    const { home } = this.#at
    await this.#disk.remove(op === null ? join(home.path, 'snapshots') : home.snapshots(op))
  }

  async #stop(op: number | null): Promise<void> {
    const shadowing = this.#shadowing
    if (shadowing === null || (op !== null && shadowing.op !== op)) return
    shadowing.ending.abort()
    await shadowing.ended
  }

  async #snapshot({ op, release, from }: Asked<'snapshot'>): Promise<Event> {
    if (this.#shown?.op === op) return { tag: 'snapped', op }
    // whatever another op left is of no use to anybody
    await this.#drop(null)
    const folder = await this.#folder(op)
    const shown = await stateFor(
      { clock: this.#clock, disk: this.#disk, home: this.#at.home, app: this.#at.app() },
      { release, from, folder, maxBytes: this.#at.copyMax, jail: this.#at.jail }
    )
    if (shown.tag === 'unavailable') {
      this.#log('snapshot-unavailable', { op, why: shown.why })
      await this.#drop(op)
      await this.#keepSkipped({ op, release }, shown.why)
      return { tag: 'unavailable', op, what: 'snapshot' }
    }
    const { how, consistency, bytes, ms } = shown.facts
    this.#log('snapshot', { op, how, consistency: consistency ?? 'none', bytes, ms })
    this.#shown = { ...shown, op }
    return { tag: 'snapped', op }
  }

  async #rehearse({ op, release, from }: Asked<'rehearse'>): Promise<Event> {
    const shown = this.#shownFor(op)
    if (shown === null) return { tag: 'unavailable', op, what: 'rehearse' }
    const { copy } = shown
    // nothing is migrated where nothing may be copied
    if (from === null || copy === null) return { tag: 'rehearsed', op }
    const event = await this.#at.state.rehearse(op, release, from, copy)
    const made = this.#at.home.rehearsed(op)
    if ((await this.#disk.stat(made))?.type === 'folder') {
      this.#shown = { ...shown, state: { tag: 'folder', path: made } }
    }
    return event
  }

  async #shadow(command: Asked<'shadow'>): Promise<Event | null> {
    const { op, shadow, phoneHome } = command
    // without a shadow nobody is watched; only who insists on it gets one for that alone
    if (shadow === 'off' && phoneHome !== 'require') {
      const look = phoneHome === 'off' ? 'off' : 'unavailable'
      return { tag: 'shadowed', op, shadow: 'off', phoneHome: look }
    }
    // told again, it begins anew
    await this.#stop(null)
    const ending = new AbortController()
    const done = this.#look(command, ending.signal)
    this.#shadowing = { op, ending, ended: done.catch(() => undefined) }
    try {
      return await done
    } finally {
      this.#shadowing = null
    }
  }

  async #look(command: Asked<'shadow'>, signal: AbortSignal): Promise<Event | null> {
    const { op, release } = command
    const broken = await this.#at.verify(release)
    if (broken !== null) return { tag: 'failed', op, reason: broken }
    const deps = { ...this.#at, clock: this.#clock, disk: this.#disk, log: this.#log }
    const shown = this.#shownFor(op)
    const result = await new ShadowRunner(deps, command, signal).evaluate(shown)
    if (signal.aborted) return null
    await this.#keep(command, result)
    return answerOf(op, result.judged, result.end.readyMs)
  }

  /** Records why no shadow ran. A full disk is a likely cause, so the write may fail too. */
  async #keepSkipped(about: Pick<ShadowReport, 'op' | 'release'>, why: string): Promise<void> {
    try {
      const spec = await readRunSpec(this.#disk, this.#at.home.runSpec(about.release))
      const end = skippedShadow(why)
      const judged = judgeShadow(end, { ...spec, shadow: spec.shadow.policy, before: [] })
      await this.#keep(about, { end, judged, shown: null })
    } catch (error) {
      if (reasonOf(error) === null) throw error
    }
  }

  /** Null: this process made none; after a restart the rehearsal begins anew. */
  #shownFor(op: number): (Shown & { readonly op: number }) | null {
    return this.#shown?.op === op ? this.#shown : null
  }

  async #keep(
    { op, release }: Pick<ShadowReport, 'op' | 'release'>,
    { end, judged, shown }: ShadowResult
  ): Promise<void> {
    const { meters, readyMs, selfCheck, written, seen, output } = end
    const facts = { meters, readyMs, selfCheck, written, seen, output, probe: end.probe ?? null }
    const at = { v: 1, release, op, atMs: this.#clock.wallMs() } as const
    const report: ShadowReport = { ...at, ...judged, ...facts, state: shown?.facts ?? null }
    if (written.length > 0) this.#log('shadow-write', { op, release, paths: written.join(' ') })
    const { shadow, phoneHome, inconclusive, why } = judged
    this.#log('shadowed', { op, release, shadow, phoneHome, inconclusive, why: why.join('; ') })
    if (judged.reason !== null) {
      this.#at.failures?.record({ ...end, release, source: 'shadow', message: why.join('; ') })
    }
    const home = this.#at.home.path
    await keepShadowReport(this.#disk, home, report)
    await dropShadowReports(this.#disk, home, await this.#disk.list(join(home, 'versions')))
  }

  async #folder(op: number): Promise<string> {
    const folder = this.#at.home.snapshots(op)
    await this.#disk.makeFolder(folder, 0o700)
    return folder
  }
}

function answerOf(
  op: number,
  { shadow, phoneHome, reason }: Judged,
  readyMs: number | null
): Event {
  if (reason !== null) return { tag: 'failed', op, reason }
  const answers = { shadow: passable(shadow), phoneHome: passable(phoneHome) }
  return { tag: 'shadowed', op, ...answers, ...(readyMs !== null && { readyMs }) }
}

/** A failure without a reason is none of the release: nobody can say what it would be for. */
function passable(answer: Answer): Exclude<Answer, 'fail'> {
  return answer === 'fail' ? 'unavailable' : answer
}
