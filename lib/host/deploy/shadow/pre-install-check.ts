import { join } from 'node:path'
import { SerialQueue } from '../../../core/base/queue.ts'
import type { Command } from '../../../core/cutover/commands.ts'
import type { Event } from '../../../core/cutover/events.ts'
import { readRunSpec } from '../spec/runspec.ts'
import { evaluateShadow, type ShadowVerdict } from './verdict.ts'
import {
  pruneShadowReports,
  saveShadowReport,
  type ShadowAnswer,
  type ShadowReport
} from './report.ts'
import { skippedShadow } from './jail-run.ts'
import { ShadowRunner, type ShadowResult } from './runner.ts'
import { prepareShadowState, type PreparedState } from './state.ts'
import type { PreInstallOptions } from './options.ts'
import { journalReasonOf } from '../diagnostics/journal-reason.ts'
import { orNull } from '../../../core/base/errors.ts'

/** Commands that precede a hand-over. `from` is the running version, if any. */
export type PreInstallCommand = Extract<
  Command,
  { tag: 'snapshot' | 'rehearse' | 'shadow' | 'end-shadow' }
>
type CommandOf<T extends PreInstallCommand['tag']> = Extract<PreInstallCommand, { tag: T }>

interface RunningShadow {
  readonly op: number
  readonly controller: AbortController
  readonly ended: Promise<unknown>
}

/**
 * Tests a release without touching anything live: copies the app's data, migrates the copy and runs the
 * shadow, a test start in a sandbox. Every command can be repeated, and `end-shadow` cleans up. An `op` is
 * the number of an upgrade.
 */
export class PreInstallCheck {
  readonly #deps: PreInstallOptions
  #snapshotState: (PreparedState & { readonly op: number }) | null = null
  #shadowing: RunningShadow | null = null
  readonly #queue = new SerialQueue()

  constructor(deps: PreInstallOptions) {
    this.#deps = deps
  }

  /**
   * Returns the result event; null for `end-shadow` and a cancelled shadow. Calls may overlap:
   * copies are serialized, while a shadow runs outside the queue.
   */
  async perform(command: PreInstallCommand): Promise<Event | null> {
    if (command.tag === 'shadow') {
      await this.#queue.idle()
      return await this.#execute(command)
    }
    return await this.#queue.run(async () => await this.#execute(command))
  }

  /** Stops an op's shadow and removes its copies; null means any op. */
  async end(op: number | null): Promise<void> {
    await this.#queue.run(async () => await this.#drop(op))
  }

  async #execute(command: PreInstallCommand): Promise<Event | null> {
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
      const reason = journalReasonOf(error)
      if (reason === null || command.tag === 'end-shadow') throw error
      const message = error instanceof Error ? error.message : reason
      this.#deps.failures?.record({ release: command.release, source: 'shadow', message })
      this.#deps.log('rehearsal-failed', { op: command.op, what: command.tag, reason })
      return { tag: 'failed', op: command.op, reason }
    }
  }

  async #drop(op: number | null): Promise<void> {
    await this.#stop(op)
    if (op === null || this.#snapshotState?.op === op) this.#snapshotState = null
    const { disk, home } = this.#deps
    await disk.remove(op === null ? join(home.path, 'snapshots') : home.snapshots(op))
  }

  async #stop(op: number | null): Promise<void> {
    const shadowing = this.#shadowing
    if (shadowing === null || (op !== null && shadowing.op !== op)) return
    shadowing.controller.abort()
    await shadowing.ended
  }

  async #snapshot({ op, release, from }: CommandOf<'snapshot'>): Promise<Event> {
    if (this.#snapshotState?.op === op) return { tag: 'snapshot-taken', op }
    // Remove the leftovers of other ops.
    await this.#drop(null)
    const prepared = await prepareShadowState(this.#deps, { op, release, from })
    if (prepared.tag === 'unavailable') {
      this.#deps.log('snapshot-unavailable', { op, why: prepared.why })
      await this.#drop(op)
      await this.#saveSkipped({ op, release }, prepared.why)
      return { tag: 'unavailable', op, what: 'snapshot' }
    }
    const { how, consistency, bytes, ms } = prepared.facts
    this.#deps.log('snapshot', { op, how, consistency: consistency ?? 'none', bytes, ms })
    this.#snapshotState = { ...prepared, op }
    return { tag: 'snapshot-taken', op }
  }

  async #rehearse({ op, release, from }: CommandOf<'rehearse'>): Promise<Event> {
    const prepared = this.#stateFor(op)
    if (prepared === null) return { tag: 'unavailable', op, what: 'rehearse' }
    const { copy } = prepared
    // State that is not copied is not migrated.
    if (from === null || copy === null) return { tag: 'rehearsed', op }
    const event = await this.#deps.state.rehearse(op, release, from, copy)
    const migrated = this.#deps.home.rehearsed(op)
    if ((await this.#deps.disk.stat(migrated))?.type === 'folder') {
      this.#snapshotState = { ...prepared, state: { tag: 'folder', path: migrated } }
    }
    return event
  }

  async #shadow(command: CommandOf<'shadow'>): Promise<Event | null> {
    const { op, shadow, egress } = command
    // With the shadow off, it runs only if the egress check is required.
    if (shadow === 'off' && egress !== 'require') {
      const network = egress === 'off' ? 'off' : 'unavailable'
      return { tag: 'shadowed', op, shadow: 'off', egress: network }
    }
    // A repeated command starts over.
    await this.#stop(null)
    const controller = new AbortController()
    const done = this.#runShadow(command, controller.signal)
    this.#shadowing = { op, controller, ended: done.catch(() => undefined) }
    try {
      return await done
    } finally {
      this.#shadowing = null
    }
  }

  async #runShadow(command: CommandOf<'shadow'>, signal: AbortSignal): Promise<Event | null> {
    const { op, release } = command
    const failure = await this.#deps.verify(release)
    if (failure !== null) return { tag: 'failed', op, reason: failure }
    const prepared = this.#stateFor(op)
    const result = await new ShadowRunner(this.#deps, command, signal).evaluate(prepared)
    if (signal.aborted) return null
    await this.#saveReport(command, result)
    return resultEvent(op, result.verdict, result.end.readyMs)
  }

  /** Records why no shadow ran. A full disk is a likely cause, so the write may fail too. */
  async #saveSkipped(subject: Pick<ShadowReport, 'op' | 'release'>, why: string): Promise<void> {
    await orNull(async () => {
      const spec = await readRunSpec(this.#deps.disk, this.#deps.home.runSpec(subject.release))
      const end = skippedShadow(why)
      const verdict = evaluateShadow(end, { ...spec, shadow: spec.shadow.policy, before: [] })
      await this.#saveReport(subject, { end, verdict, prepared: null })
    })
  }

  /** Null after a daemon restart, when the pre-install check starts over. */
  #stateFor(op: number): (PreparedState & { readonly op: number }) | null {
    return this.#snapshotState?.op === op ? this.#snapshotState : null
  }

  async #saveReport(
    { op, release }: Pick<ShadowReport, 'op' | 'release'>,
    { end, verdict, prepared }: ShadowResult
  ): Promise<void> {
    const { clock, disk, log, home, failures } = this.#deps
    const { meters, readyMs, selfCheck, written, seen, output } = end
    const facts = { meters, readyMs, selfCheck, written, seen, output, probe: end.probe ?? null }
    const header = { v: 1, release, op, atMs: clock.wallMs() } as const
    const { egress: phoneHome, shadow, inconclusive, why } = verdict
    const state = prepared?.facts ?? null
    const report: ShadowReport = { ...header, ...verdict, phoneHome, ...facts, state }
    if (written.length > 0) log('shadow-write', { op, release, paths: written.join(' ') })
    log('shadowed', { op, release, shadow, phoneHome, inconclusive, why: why.join('; ') })
    if (verdict.reason !== null || phoneHome === 'fail') {
      failures?.record({ ...end, release, source: 'shadow', message: why.join('; ') })
    }
    await saveShadowReport(disk, home.path, report)
    await pruneShadowReports(disk, home.path, await disk.list(join(home.path, 'versions')))
  }
}

function resultEvent(
  op: number,
  { shadow, egress, reason }: ShadowVerdict,
  readyMs: number | null
): Event {
  if (reason !== null) return { tag: 'failed', op, reason }
  const answers = { shadow: passable(shadow), egress }
  return { tag: 'shadowed', op, ...answers, ...(readyMs !== null && { readyMs }) }
}

/** A failure without a reason cannot be blamed on the release. */
function passable(answer: ShadowAnswer): Exclude<ShadowAnswer, 'fail'> {
  return answer === 'fail' ? 'unavailable' : answer
}
