import type { Bytes } from '../base/bytes.ts'
import type { Code } from '../base/codes.ts'
import { OtaError, type Facts } from '../base/errors.ts'
import { Life } from '../base/life.ts'
import { EvidenceStore } from '../replica/evidence-store.ts'
import { Replication, trackAuthority } from '../replica/replication.ts'
import type { Choice } from '../rollout/assent/ballot.ts'
import type { Moment } from '../rollout/decide/against.ts'
import type { KnownRelease } from '../trust/belief/known.ts'
import { fromName, toName } from '../trust/names.ts'
import { signedDateMs } from '../trust/views/signed-date.ts'
import { Eras } from './eras/eras.ts'
import type { Applied, ApplyHow, Changed, HoldWords, RollbackHow, WentBack } from './answers.ts'
import { clear, forget, rollBack, stay } from './operator/by-hand.ts'
import { judgeNow, type Guarded } from './guards.ts'
import { Hands } from './hands.ts'
import { lookAtFiles } from './files/intact.ts'
import { Mind } from './mind.ts'
import { Operator } from './operator/operator.ts'
import { Outlook } from './outlook.ts'
import type { NodeOptions, NodeParts, NodePorts } from './ports.ts'
import { Queue } from './queue.ts'
import { refusalOf, waitsFor } from './refusal.ts'
import { tellsOnly, type Shown } from './shown.ts'
import { statusOf } from './status.ts'
import { Teller } from './teller.ts'
import type { StatusView, WhyView } from './views.ts'
import { whyOf } from './why.ts'
import { releaseNamed } from './operator/words.ts'

/**
 * Connects the rollout controller to the cutover executor, and routes network input and operator
 * commands to them.
 */
export class Node extends Life {
  readonly #ports: NodePorts
  readonly #parts: NodeParts
  readonly #options: NodeOptions
  readonly #queue: Queue
  readonly #events: Teller
  readonly #alarms: Outlook
  readonly #executor: Hands
  readonly #controller: Mind
  readonly #operator: Operator
  readonly #eras: Eras
  #evidence: EvidenceStore | null = null

  /** `onFatal` receives errors that require the process to exit. The next start recovers. */
  constructor(
    ports: NodePorts,
    parts: NodeParts,
    options: NodeOptions,
    onFatal: (error: unknown) => void
  ) {
    super()
    this.#ports = ports
    this.#parts = parts
    this.#options = options
    const queue = (this.#queue = new Queue(onFatal))
    const events = (this.#events = new Teller(ports.log))
    const { pool, wire } = parts
    const { platform } = options
    const nowMs = () => this.#nowMs()
    this.#alarms = new Outlook({ pool, wire, teller: events, platform })
    const executor = (this.#executor = new Hands({
      ports,
      parts,
      options,
      queue,
      teller: events,
      nowMs,
      judge: (known) => this.#checkRelease(known),
      judgeRestart: () => this.#controller.judgeRestart(),
      mayPause: (release) => this.#controller.mayPause(release),
      changed: () => this.#controller.lookSoon()
    }))
    const { machine, unfitText = noText } = parts
    const changed = () => this.#controller.lookSoon()
    const operator = new Operator({ machine, queue, hands: executor, teller: events, unfitText, changed })
    this.#operator = operator
    const { clock } = ports
    this.#eras = new Eras({ clock, parts, queue, hands: executor, teller: events, nowMs, changed })
    const eras = this.#eras
    const alarms = this.#alarms
    const saveEvidence = async () => await this.#evidence?.write()
    this.#controller = new Mind({ ports, parts, options, queue, hands: executor, teller: events, outlook: alarms, operator, eras, nowMs, keep: saveEvidence })
  }

  /** Recovers and starts the app, without using the network. */
  protected async start(): Promise<void> {
    const { disk, log } = this.#ports
    const { authority, machine, pool } = this.#parts
    this.own({
      close: async () => {
        this.#controller.close()
        this.#eras.close()
        await this.#queue.close()
        await this.#executor.close()
      }
    })
    // Load brakes first, because recovery may resume a handover that they should block.
    const path = `${machine.home.path}/evidence`
    this.#evidence = await EvidenceStore.open(disk, log, { path, pool, nowMs: this.#nowMs() })
    authority.protect(() => this.#inUse())
    this.own(trackAuthority(pool, authority))
    await this.#executor.recover()
    // An era may have begun while the daemon was down.
    await this.#queue.add(async () => await this.#eras.look())
  }

  /** Joins the network. The store and the gossip network must be open. */
  async attach(): Promise<void> {
    const { authority, pool, store, wire } = this.#parts
    this.own({ close: store.onAlarm(({ code, text }) => this.#events.alarm(code, text)) })
    const replication = new Replication(
      { clock: this.#ports.clock, authority, pool, store, wire },
      {
        onChange: () => this.#controller.lookSoon(),
        onFeedStatement: (feed, id) => this.#controller.heardFrom(feed, id),
        onFeedEvidence: ({ answer, code }) => {
          if (code !== undefined) this.#events.tell('evidence', { answer, code })
        },
        schedule: (task) => this.#queue.push(task)
      }
    )
    this.own(replication)
    this.#controller.open()
    await this.#queue.add(() => replication.ready())
    this.#controller.lookSoon()
    this.#executor.open()
    const alarm = (code: Code, text: string): void => this.#events.alarm(code, text)
    const checkDeps = { verify: this.#parts.verify, runs: () => this.runs(), alarm }
    this.own({ close: lookAtFiles(this.#ports.clock, checkDeps) })
  }

  async status(): Promise<StatusView> {
    const snapshot = await this.#snapshot()
    const gen = snapshot.state.pointer?.gen
    const { gens } = this.#parts.machine.home
    return statusOf({ ...snapshot, stateDigest: gen === undefined ? null : await gens.digestOf(gen) })
  }

  /** Explains why a release is not installed. An id prefix of six characters is enough. */
  async why(release: string | null): Promise<WhyView> {
    const about = release === null ? null : this.#resolveRelease(release)
    return whyOf(await this.#snapshot(), about)
  }

  /** The current, previous and incoming releases, whose statements must not be evicted. */
  #inUse(): readonly Bytes[] {
    const { op, pointer } = this.#executor.state
    const names = [pointer?.release, pointer?.prev?.release, op?.release]
    return names.filter((name) => name !== undefined).map((name) => fromName(name))
  }

  /** The id of the installed release, or null. */
  runs(): string | null {
    return this.#executor.state.pointer?.release ?? null
  }

  /** Subscribes to events. Returns a function that unsubscribes. */
  onEvent(listener: (event: string, facts: Facts) => void): () => void {
    return this.#events.onEvent(listener)
  }

  /**
   * Blocks upgrades until `untilMs` or `unhold`. Returns whether anything changed. Throws `USAGE`
   * for a time in the past.
   */
  async hold({ untilMs = null, reason = '' }: Partial<HoldWords> = {}): Promise<boolean> {
    if (untilMs !== null && untilMs <= this.#nowMs()) {
      throw new OtaError('USAGE', 'the end of a hold must be in the future')
    }
    return await this.#operator.hold({ untilMs, reason })
  }

  async unhold(): Promise<boolean> {
    return await this.#operator.unhold()
  }

  /** Allows only this release to be installed; null removes the pin. */
  async pin(release: string | null): Promise<Changed> {
    const name = release === null ? null : toName(this.#resolveRelease(release))
    return { release: name, changed: await this.#operator.pin(name) }
  }

  /** Adds a release to the skip list, or removes it. */
  async skip(release: string, on: boolean): Promise<Changed> {
    const name = toName(this.#resolveRelease(release))
    return { release: name, changed: await this.#operator.skip(name, on) }
  }

  /** Votes for this node's slot; a later vote replaces an earlier one. Throws as `draftVote`. */
  async vote(release: string, choice: Choice, reason: string): Promise<Changed> {
    const id = this.#resolveRelease(release)
    const changed = await this.#controller.vote({ release: id, choice, reason })
    return { release: toName(id), changed }
  }

  /** Sets labels and returns all of them. An empty value removes a label. */
  async label(labels: Readonly<Record<string, string>>): Promise<Readonly<Record<string, string>>> {
    return await this.#operator.label(labels)
  }

  /**
   * Rolls back to the previous version. Throws `ROLLBACK_REFUSED` if there is none, it does not
   * match `to`, it is below a floor, or data would be lost without `acceptLoss`.
   */
  async rollback(options: RollbackHow = {}): Promise<WentBack> {
    return await rollBack(this.#executor, options)
  }

  /**
   * Resolves a stuck upgrade by keeping the installed release. Throws `NOTHING_TO_DO` otherwise.
   */
  async keep(): Promise<string> {
    return await stay(this.#executor)
  }

  /** Removes the previous version early and returns its id. Throws `NOTHING_TO_DO` or `HELD`. */
  async forget(): Promise<string> {
    return await forget(this.#executor)
  }

  /** Lifts every quarantine of a release. Throws `NOTHING_TO_DO`. */
  async clear(release: string): Promise<string> {
    const name = await clear(this.#executor, release)
    this.#controller.lookSoon()
    return name
  }

  /**
   * Approves a release, so that it installs in its turn even at level `stage` or when it requires
   * consent. `now` skips the turn and `skipWindow` the maintenance window. An empty `release` means
   * the next one. Throws `USAGE`, `NOTHING_TO_DO`, or the code of a blocking condition.
   */
  async apply(release: string, options: ApplyHow = defaultApplyOptions): Promise<Applied> {
    // Take a preceding command such as `unhold` into account.
    await this.#controller.fresh()
    const id = release === '' ? (this.#controller.decision?.about ?? null) : this.#resolveRelease(release)
    if (id === null) throw new OtaError('NOTHING_TO_DO', 'there is no release to apply')
    const name = toName(id)
    if (this.runs() === name) {
      throw new OtaError('NOTHING_TO_DO', 'that release is already running')
    }
    // Approval lifts a host quarantine, even after its automatic retries are used up (S78).
    const isLifted = await this.#executor.order({ tag: 'apply', release: name })
    const snapshot = await this.#snapshot()
    const explanation = whyOf(snapshot, id)
    const remaining = explanation.conditions.filter((condition) => !isLifted || condition.id !== 'quarantine')
    const why = { ...explanation, conditions: remaining }
    const refusal = refusalOf(why, { tellsOnly: tellsOnly(snapshot, id), now: options.now })
    if (refusal !== null) throw refusal
    await this.#queue.add(async () => {
      const { remembered: persisted } = this.#executor
      const applied = [...new Set([...persisted.applied, name])]
      await this.#executor.remember({ ...persisted, applied })
    })
    await this.#operator.applied(name, options)
    this.#controller.lookSoon()
    return { release: name, waits: waitsFor(why, options) }
  }

  /**
   * Call after importing these releases (z32 ids) from a file. Cancels any download backoff for
   * them and reconciles before returning.
   */
  async cameByFile(releases: readonly string[]): Promise<void> {
    const { op } = this.#executor.state
    const isWaiting = op?.state === 'admitted' && op.tries > 0 && releases.includes(op.release)
    if (isWaiting) await this.#executor.order({ tag: 'superseded', release: op.release })
    this.#controller.lookSoon()
    await this.#controller.fresh()
  }

  #resolveRelease(text: string): Bytes {
    return releaseNamed(this.#parts.authority.believed, text)
  }

  #nowMs(): number {
    // Never earlier than the newest quorum-signed date (S47).
    return Math.max(this.#ports.clock.wallMs(), signedDateMs(this.#parts.authority.believed))
  }

  #moment(): Moment {
    const { authority, pool, wire } = this.#parts
    return {
      believed: authority.believed,
      pool,
      nowMs: this.#nowMs(),
      clockSkewMs: wire.clockSkewMs(),
      platform: this.#options.platform,
      attest: this.#options.attest ?? 0
    }
  }

  #guardContext(release: Bytes): { readonly first: boolean; readonly halted: boolean } {
    return { first: this.#executor.state.pointer === null, halted: this.#controller.isHalted(release) }
  }

  /** Checks eras and release guards and, just before a handover, the operator's policy. */
  #checkRelease(known: KnownRelease): Guarded {
    const era = this.#eras.against(toName(known.id))
    const result = era ?? judgeNow(this.#moment(), known, this.#guardContext(known.id))
    const { op } = this.#executor.state
    const isHandoverNext = op?.turn === 'go' && op.release === toName(known.id)
    const blocker = isHandoverNext && result.tag === 'confirmed' ? this.#controller.wishAgainst(known.id) : null
    if (blocker === null) return result
    return { tag: 'withhold', why: blocker.text, code: 'HELD' }
  }

  async #snapshot(): Promise<Shown> {
    const { machine, wire, pool } = this.#parts
    const { state, remembered: persisted } = this.#executor
    return {
      options: this.#options,
      moment: this.#moment(),
      state,
      remembered: persisted,
      words: this.#operator.words,
      unfit: [...this.#operator.unfit, ...this.#eras.unfit],
      eras: this.#eras.view,
      decision: this.#controller.decision,
      launcher: await machine.view(),
      coming: this.#executor.coming,
      lacks: this.#controller.lacks,
      wire,
      member: pool.seatOf(this.#options.pair.key) !== null,
      doubled: pool.doubledSlots(),
      alarms: [...this.#events.alarms, ...this.#alarms.codes, ...this.#eras.codes]
    }
  }
}

const defaultApplyOptions: ApplyHow = { now: false, skipWindow: false }

async function noText(): Promise<string> {
  return await Promise.resolve('')
}
