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
 * One node. Its hands do what the upgrade machine says and its mind asks what to do in the fleet;
 * here both are put together, and what comes in from feeds, from beliefs and from the operator is
 * handed to them.
 */
export class Node extends Life {
  readonly #ports: NodePorts
  readonly #parts: NodeParts
  readonly #options: NodeOptions
  readonly #queue: Queue
  readonly #teller: Teller
  readonly #outlook: Outlook
  readonly #hands: Hands
  readonly #mind: Mind
  readonly #operator: Operator
  readonly #eras: Eras
  #kept: EvidenceStore | null = null

  /** `failed` hears of an error after which this process cannot go on: its next start recovers. */
  constructor(
    ports: NodePorts,
    parts: NodeParts,
    options: NodeOptions,
    failed: (error: unknown) => void
  ) {
    super()
    this.#ports = ports
    this.#parts = parts
    this.#options = options
    const queue = (this.#queue = new Queue(failed))
    const teller = (this.#teller = new Teller(ports.log))
    const { pool, wire } = parts
    const { platform } = options
    const nowMs = () => this.#nowMs()
    this.#outlook = new Outlook({ pool, wire, teller, platform })
    const hands = (this.#hands = new Hands({
      ports,
      parts,
      options,
      queue,
      teller,
      nowMs,
      judge: (known) => this.#judge(known),
      judgeRestart: () => this.#mind.judgeRestart(),
      mayPause: (release) => this.#mind.mayPause(release),
      changed: () => this.#mind.lookSoon()
    }))
    const { machine, unfitText = noText } = parts
    const changed = () => this.#mind.lookSoon()
    const operator = new Operator({ machine, queue, hands, teller, unfitText, changed })
    this.#operator = operator
    const { clock } = ports
    this.#eras = new Eras({ clock, parts, queue, hands, teller, nowMs, changed })
    const eras = this.#eras
    const outlook = this.#outlook
    const keep = async () => await this.#kept?.write()
    const given = { ports, parts, options, queue, hands, teller, outlook, operator, eras }
    this.#mind = new Mind({ ...given, nowMs, keep })
  }

  /** Goes on from what recovery found; the app runs before any network is touched. */
  protected async start(): Promise<void> {
    const { disk, log } = this.#ports
    const { authority, machine, pool } = this.#parts
    this.own({
      close: async () => {
        this.#mind.close()
        this.#eras.close()
        await this.#queue.close()
        await this.#hands.close()
      }
    })
    // First of all: a brake must not be forgotten by a hand-over that recovery goes on with.
    const path = `${machine.home.path}/evidence`
    this.#kept = await EvidenceStore.open(disk, log, { path, pool, nowMs: this.#nowMs() })
    authority.protect(() => this.#inUse())
    this.own(trackAuthority(pool, authority))
    await this.#hands.recover()
    // The date may have come while nobody was here, and no network is needed to know it.
    await this.#queue.add(async () => await this.#eras.look())
  }

  /** Store and wire are open: take part in the network. */
  async attach(): Promise<void> {
    const { authority, pool, store, wire } = this.#parts
    this.own({ close: store.onAlarm(({ code, text }) => this.#teller.alarm(code, text)) })
    const replication = new Replication(
      { clock: this.#ports.clock, authority, pool, store, wire },
      {
        onChange: () => this.#mind.lookSoon(),
        onFeedStatement: (feed, id) => this.#mind.heardFrom(feed, id),
        onFeedEvidence: ({ answer, code }) => {
          if (code !== undefined) this.#teller.tell('evidence', { answer, code })
        },
        schedule: (task) => this.#queue.push(task)
      }
    )
    this.own(replication)
    this.#mind.open()
    await this.#queue.add(() => replication.ready())
    this.#mind.lookSoon()
    this.#hands.open()
    const alarm = (code: Code, text: string): void => this.#teller.alarm(code, text)
    const intact = { verify: this.#parts.verify, runs: () => this.runs(), alarm }
    this.own({ close: lookAtFiles(this.#ports.clock, intact) })
  }

  async status(): Promise<StatusView> {
    const shown = await this.#shown()
    const gen = shown.state.pointer?.gen
    const { gens } = this.#parts.machine.home
    return statusOf({ ...shown, stateDigest: gen === undefined ? null : await gens.digestOf(gen) })
  }

  /** Why the release of this id (a prefix of six characters is enough) is not installed. */
  async why(release: string | null): Promise<WhyView> {
    const about = release === null ? null : this.#named(release)
    return whyOf(await this.#shown(), about)
  }

  /** What runs, what could come back, what is under way: their statements are never forgotten. */
  #inUse(): readonly Bytes[] {
    const { op, pointer } = this.#hands.state
    const names = [pointer?.release, pointer?.prev?.release, op?.release]
    return names.filter((name) => name !== undefined).map((name) => fromName(name))
  }

  /** Name of the release that `current` names, or null. */
  runs(): string | null {
    return this.#hands.state.pointer?.release ?? null
  }

  /** Calls `fn` for every event from now on. */
  onEvent(fn: (event: string, facts: Facts) => void): () => void {
    return this.#teller.onEvent(fn)
  }

  /**
   * Takes no new release until the time given, or until `unhold`; true if that changed anything.
   * Throws `USAGE` for a time that is over.
   */
  async hold({ untilMs = null, reason = '' }: Partial<HoldWords> = {}): Promise<boolean> {
    if (untilMs !== null && untilMs <= this.#nowMs()) {
      throw new OtaError('USAGE', 'a hold cannot end before it begins')
    }
    return await this.#operator.hold({ untilMs, reason })
  }

  async unhold(): Promise<boolean> {
    return await this.#operator.unhold()
  }

  /** Takes no other release than this one; null: any. The name, and whether that is new. */
  async pin(release: string | null): Promise<Changed> {
    const name = release === null ? null : toName(this.#named(release))
    return { release: name, changed: await this.#operator.pin(name) }
  }

  /** Passes exactly this release over, or takes that back. */
  async skip(release: string, on: boolean): Promise<Changed> {
    const name = toName(this.#named(release))
    return { release: name, changed: await this.#operator.skip(name, on) }
  }

  /** Votes for this node's slot; a later vote replaces an earlier one. Throws as `draftVote`. */
  async vote(release: string, choice: Choice, reason: string): Promise<Changed> {
    const id = this.#named(release)
    const changed = await this.#mind.vote({ release: id, choice, reason })
    return { release: toName(id), changed }
  }

  /** Sets labels of this node, an empty value takes one away; all that there are then. */
  async label(given: Readonly<Record<string, string>>): Promise<Readonly<Record<string, string>>> {
    return await this.#operator.label(given)
  }

  /**
   * Back to the previous version. Throws `ROLLBACK_REFUSED` where no way leads back: none is kept,
   * `to` is another one, a floor lies between, or state written since would stay behind and
   * `acceptLoss` is not said.
   */
  async rollback(how: RollbackHow = {}): Promise<WentBack> {
    return await rollBack(this.#hands, how)
  }

  /** Stays on what runs, where an upgrade is stuck. Throws `NOTHING_TO_DO` where none is. */
  async keep(): Promise<string> {
    return await stay(this.#hands)
  }

  /** Lets the previous version go before its time; its name. Throws `NOTHING_TO_DO`, `HELD`. */
  async forget(): Promise<string> {
    return await forget(this.#hands)
  }

  /** Ends the quarantine of a release, whatever its reason. Throws `NOTHING_TO_DO`. */
  async clear(release: string): Promise<string> {
    const name = await clear(this.#hands, release)
    this.#mind.lookSoon()
    return name
  }

  /**
   * The operator's yes to a release: it starts in its turn also where the level is `stage` or the
   * release asks; with `now` out of its turn, and with `skipWindow` outside of a window. "" is what
   * `why` is about. Throws `USAGE`, `NOTHING_TO_DO`, or the code of what stands against it.
   */
  async apply(release: string, how: ApplyHow = atItsTurn): Promise<Applied> {
    // An `unhold` a moment before counts.
    await this.#mind.fresh()
    const id = release === '' ? (this.#mind.decision?.about ?? null) : this.#named(release)
    if (id === null) throw new OtaError('NOTHING_TO_DO', 'there is no release to apply')
    const name = toName(id)
    if (this.runs() === name) {
      throw new OtaError('NOTHING_TO_DO', 'that release runs here already')
    }
    // A yes is what a release waits for that this machine was to blame for three times (S78).
    const isLifted = await this.#hands.order({ tag: 'apply', release: name })
    const shown = await this.#shown()
    const seen = whyOf(shown, id)
    const left = seen.conditions.filter((one) => !isLifted || one.id !== 'quarantine')
    const why = { ...seen, conditions: left }
    const refusal = refusalOf(why, { tellsOnly: tellsOnly(shown, id), now: how.now })
    if (refusal !== null) throw refusal
    await this.#queue.add(async () => {
      const { remembered } = this.#hands
      const applied = [...new Set([...remembered.applied, name])]
      await this.#hands.remember({ ...remembered, applied })
    })
    await this.#operator.applied(name, how)
    this.#mind.lookSoon()
    return { release: name, waits: waitsFor(why, how) }
  }

  /**
   * The bytes of these releases (z32 names) are here now: who waits to ask peers again need
   * not wait, and everything is looked at anew before this ends.
   */
  async cameByFile(releases: readonly string[]): Promise<void> {
    const { op } = this.#hands.state
    const isWaiting = op?.state === 'admitted' && op.tries > 0 && releases.includes(op.release)
    if (isWaiting) await this.#hands.order({ tag: 'superseded', release: op.release })
    this.#mind.lookSoon()
    await this.#mind.fresh()
  }

  #named(text: string): Bytes {
    return releaseNamed(this.#parts.authority.believed, text)
  }

  #nowMs(): number {
    // design 3, time: the machine's clock, not below the newest quorum-signed date (S47).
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

  #near(release: Bytes): { readonly first: boolean; readonly halted: boolean } {
    return { first: this.#hands.state.pointer === null, halted: this.#mind.isHalted(release) }
  }

  /** What signers and fleet say, and before a hand-over once more what the operator wants. */
  #judge(known: KnownRelease): Guarded {
    const era = this.#eras.against(toName(known.id))
    const judged = era ?? judgeNow(this.#moment(), known, this.#near(known.id))
    const { op } = this.#hands.state
    const isNear = op?.turn === 'go' && op.release === toName(known.id)
    const against = isNear && judged.tag === 'confirmed' ? this.#mind.wishAgainst(known.id) : null
    if (against === null) return judged
    return { tag: 'withhold', why: against.text, code: 'HELD' }
  }

  async #shown(): Promise<Shown> {
    const { machine, wire, pool } = this.#parts
    const { state, remembered } = this.#hands
    return {
      options: this.#options,
      moment: this.#moment(),
      state,
      remembered,
      words: this.#operator.words,
      unfit: [...this.#operator.unfit, ...this.#eras.unfit],
      eras: this.#eras.view,
      decision: this.#mind.decision,
      launcher: await machine.view(),
      coming: this.#hands.coming,
      lacks: this.#mind.lacks,
      wire,
      member: pool.seatOf(this.#options.pair.key) !== null,
      doubled: pool.doubledSlots(),
      alarms: [...this.#teller.alarms, ...this.#outlook.codes, ...this.#eras.codes]
    }
  }
}

const atItsTurn: ApplyHow = { now: false, skipWindow: false }

async function noText(): Promise<string> {
  return await Promise.resolve('')
}
