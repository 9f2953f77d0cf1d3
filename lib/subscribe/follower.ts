import type { Bytes } from '../base/bytes.ts'
import { errorMessage, isOtaError, OtaError } from '../base/errors.ts'
import { MINUTE } from '../base/units.ts'
import { inBackground, Life } from '../base/life.ts'
import { Authority } from '../authority/authority.ts'
import { Said } from '../authority/said.ts'
import { Pool } from '../crowd/pool.ts'
import type { Store } from '../feed/store.ts'
import type { Wire } from '../gossip/wire.ts'
import { EvidenceStore } from '../replica/evidence-store.ts'
import { FirstInstallCheck } from '../replica/first-install.ts'
import { openIdentity, type Identity } from '../replica/identity.ts'
import { Participant } from '../replica/participant.ts'
import { Replication, trackAuthority } from '../replica/replication.ts'
import { SearchTrigger } from '../replica/search-trigger.ts'
import type { Choice } from '../rollout/assent/ballot.ts'
import type { DecideInput, EraFacts } from '../rollout/decide/input.ts'
import type { RolloutMemory } from '../rollout/decide/memory.ts'
import type { KnownRelease } from '../trust/belief/known.ts'
import { admittedReleases } from '../trust/belief/order.ts'
import { parseJoin } from '../trust/join.ts'
import { toName, fromName } from '../trust/names.ts'
import { resumeNumber } from '../trust/views/permission.ts'
import { signedDateMs } from '../trust/views/signed-date.ts'
import { Eras } from './eras.ts'
import type { Events } from './events.ts'
import { gaugeOf } from './gauge.ts'
import { describe, treeFor } from './info.ts'
import { inputOf } from './input.ts'
import { Memory } from './memory.ts'
import { freshnessOf, Outlook } from './outlook.ts'
import { readParams, valuesOf, withParams, type ParamsOf } from './params.ts'
import { makeStore, makeWire, type Machine } from './parts.ts'
import { peerInfo, PeerTeller } from './peers.ts'
import { permitted } from './permitted.ts'
import { Soonest } from './soonest.ts'
import { Teller } from './teller.ts'
import { afterFailed, afterRunning } from './trial.ts'
import type {
  EraInfo,
  FailureCause,
  FetchOptions,
  Freshness,
  PeerInfo,
  ReleaseInfo,
  SubscribeOptions
} from './subscription.ts'

/** Events in quick succession are looked at together. */
const gatherMs = 200
/** Windows and clocks move without an event. */
const lookMs = MINUTE
/** A turn whose bytes could not be had is told again. */
const againMs = MINUTE

/** What is there once the subscription is open. */
interface Parts {
  readonly identity: Identity
  readonly memory: Memory
  readonly authority: Authority
  readonly pool: Pool
  readonly store: Store
  readonly wire: Wire
  readonly participant: Participant
  readonly search: SearchTrigger
}

/**
 * A node that installs nothing: it takes in statements and evidence, decides as every node does,
 * and tells what it finds. With an invite it says how its program fares; without, it counts in no
 * measurement.
 */
export class Follower extends Life {
  readonly #machine: Machine
  readonly #options: SubscribeOptions
  readonly #platform: string
  readonly #events: Events
  readonly #firstInstall = new FirstInstallCheck()
  readonly #teller: Teller
  readonly #outlook: Outlook
  readonly #peers: PeerTeller
  readonly #eras: Eras
  #parts: Parts | null = null
  #staged: Bytes | null = null
  #halted: readonly Bytes[] = []
  readonly #next: Soonest

  constructor(machine: Machine, options: SubscribeOptions, given: Given) {
    super()
    this.#machine = machine
    this.#options = options
    this.#platform = given.platform
    this.#events = given.events
    this.#teller = new Teller(given.events, given.platform)
    this.#outlook = new Outlook(given.events, given.platform)
    this.#peers = new PeerTeller(given.events)
    this.#eras = new Eras(given.events, options.eras ?? [])
    this.#next = new Soonest(machine.clock, () => this.#look())
  }

  protected override async start(): Promise<void> {
    const { clock, dice, disk, log } = this.#machine
    const { folder, network, running, invite, slot } = this.#options
    for (const name of ['', '/trusted', '/pending']) await disk.makeFolder(folder + name, 0o700)
    const identity = await openIdentity({ disk, dice, nowMs: clock.wallMs() }, folder, {
      format: 'raw',
      invite,
      slot
    })
    const memory = this.own(await Memory.open(disk, log, folder))
    if (running !== undefined && memory.value.running === null) memory.set({ running })
    const nowMs = (): number => clock.wallMs()
    const authority = await Authority.open(disk, log, { folder, join: parseJoin(network), nowMs })
    const pool = new Pool(authority.believed, { channel: this.#channel, own: identity.pair.key })
    this.own(trackAuthority(pool, authority))
    const evidence = await this.#openEvidence(pool, memory)
    const store = this.own(makeStore(this.#machine, this.#options))
    await store.ready()
    const known = { authority, pool, identity, running: () => memory.value.running }
    const wire = this.own(makeWire(this.#machine, this.#options, known))
    const { pair } = identity
    const said = await Said.open(disk, `${folder}/said`, {
      network: authority.believed.network,
      pair
    })
    const persist = async (rollout: RolloutMemory): Promise<void> => {
      memory.set({ rollout })
      await Promise.all([evidence.write(), memory.flush()])
    }
    const participant = new Participant({ authority, pool, said, wire, nodeKey: pair.key, persist })
    this.own(participant).republish()
    const search = new SearchTrigger(pool, wire)
    this.#parts = { identity, memory, authority, pool, store, wire, participant, search }
    this.own(this.#next)
    await this.#connect(this.#parts)
    this.#lookIn(0)
  }

  /** Runs before any peer is heard, so that a brake keeps its original receipt time (S104). */
  async #openEvidence(pool: Pool, memory: Memory): Promise<EvidenceStore> {
    const { clock, disk, log } = this.#machine
    const nowMs = clock.wallMs()
    const path = `${this.#options.folder}/evidence`
    const evidence = this.own(await EvidenceStore.open(disk, log, { path, pool, nowMs }))
    pool.restore(memory.value.kept, nowMs)
    if (await evidence.write()) memory.set({ kept: [] })
    return evidence
  }

  async #connect({ authority, pool, store, wire }: Parts): Promise<void> {
    const replication = new Replication(
      { clock: this.#machine.clock, authority, pool, store, wire },
      {
        onChange: () => this.#lookIn(gatherMs),
        sourceName: (feed) => `feed ${toName(feed)}`,
        onFeedStatement: (feed, id) => this.#firstInstall.fromFeed(feed, id)
      }
    )
    await this.own(replication).ready()
    await wire.ready()
  }

  releases(): readonly ReleaseInfo[] {
    if (this.#parts === null) return []
    return this.#admitted().map((known) => describe(known, this.#platform))
  }

  eras(): readonly EraInfo[] {
    return this.#eras.list
  }

  count(counter: string, value: number): void {
    this.#eras.count(counter, value)
    this.#lookIn(0)
  }

  /** False: exactly this was said before. Throws as `draftVote`. */
  async vote(release: string, choice: Choice, reason: string): Promise<boolean> {
    const { participant } = this.#open()
    return await participant.vote({ release: fromName(release), choice, reason }, this.#nowMs())
  }

  runs(): string | null {
    return this.#parts?.memory.value.running ?? null
  }

  peers(): readonly PeerInfo[] {
    return this.#parts === null ? [] : this.#parts.wire.peers().map(peerInfo)
  }

  params(): ParamsOf {
    const held = this.#parts?.memory.value
    return valuesOf(held?.params[held.running ?? ''])
  }

  /** Neither speaks nor listens while `isAsleep`. */
  async sleep(isAsleep: boolean): Promise<void> {
    const { wire } = this.#open()
    await (isAsleep ? wire.suspend() : wire.resume())
  }

  freshness(): Freshness {
    if (this.#parts === null) return { state: 'none', ageMs: null, withheld: false }
    return freshnessOf(this.#parts.pool, this.#nowMs())
  }

  /** Says what the app runs now. Throws `USAGE` for what is no release id. */
  running(release: string | null): void {
    if (release !== null) fromName(release)
    const { memory } = this.#open()
    if (release === memory.value.running) return
    memory.set(afterRunning(memory.value, release, this.#at(release)))
    this.#teller.turnAgain(null)
    this.#lookIn(0)
  }

  /** Says that a release failed here. Throws `USAGE` for what is no release id. */
  failed(release: string, cause: FailureCause): void {
    const { memory } = this.#open()
    const id = fromName(release)
    memory.set(afterFailed(memory.value, { release, cause }, this.#at(release)))
    this.#teller.turnAgain(id)
    this.#lookIn(0)
  }

  #at(release: string | null): { readonly nowMs: number; readonly resume: number } {
    const { believed } = this.#open().authority
    const resume = release === null ? 0 : resumeNumber(believed, fromName(release))
    return { nowMs: this.#nowMs(), resume }
  }

  async fetch(name: string, folder: string, options: FetchOptions): Promise<void> {
    const { authority, store } = this.#open()
    const { believed } = authority
    const standing = { believed, admitted: this.#admitted(), halted: this.#halted }
    const known = permitted(name, standing)
    const artifact = treeFor(known, this.#platform)
    const { signal, reuse } = options
    try {
      await store.fetchTree(artifact, {
        into: folder,
        reuse: reuse ?? [],
        onProgress: gaugeOf(this.#machine.clock, this.#events, describe(known, this.#platform)),
        ...(signal === undefined ? {} : { signal })
      })
      await this.#readParams(name, folder)
    } catch (error) {
      this.#teller.turnAgain(known.id)
      this.#lookIn(againMs)
      throw error
    }
    this.#events.emit({ tag: 'fetched', release: describe(known, this.#platform), folder })
    // From its own files it becomes one more seeder; the app need not wait for that.
    store.rebuild(artifact, folder).catch((error: unknown) => this.#notSeeding(name, error))
  }

  /** Values against their schema make a tree that nobody should start: it goes again. */
  async #readParams(release: string, folder: string): Promise<void> {
    const { memory } = this.#open()
    const { disk } = this.#machine
    const { params, running } = memory.value
    try {
      const text = await readParams(disk, folder, params[running ?? ''] ?? null)
      memory.set({ params: withParams(memory.value.params, release, text) })
    } catch (error) {
      await disk.remove(folder)
      throw error
    }
  }

  #notSeeding(release: string, error: unknown): void {
    const text = errorMessage(error)
    if (!this.closing) this.#machine.log('subscribe.not-seeding', { release, text })
    if (!isOtaError(error)) inBackground(error)
  }

  #writeFailed(error: unknown): void {
    if (!isOtaError(error)) return inBackground(error)
    this.#machine.log('subscribe.write-failed', { code: error.code, text: error.message })
  }

  #admitted(): readonly KnownRelease[] {
    const { authority } = this.#open()
    return admittedReleases(authority.believed, this.#channel)
  }

  get #channel(): string {
    return this.#options.channel ?? 'stable'
  }

  #open(): Parts {
    if (this.#parts === null || this.closing) {
      throw new OtaError('USAGE', 'the subscription is not open', {
        hint: 'wait for ready(), and do nothing after close()'
      })
    }
    return this.#parts
  }

  #lookIn(delayMs: number): void {
    if (this.#parts !== null && !this.closing) this.#next.in(delayMs)
  }

  #look(): void {
    if (this.closing) return
    const nowMs = this.#nowMs()
    const { authority, memory, pool, wire, participant, search } = this.#open()
    const { believed } = authority
    const clockSkewMs = wire.clockSkewMs()
    const isSettled = wire.settled(0)
    const eras = this.#eras.look(memory, { believed, pool, clockSkewMs, isSettled, nowMs })
    const { decision, published } = participant.step(this.#input(nowMs, eras.facts))
    // Events do not wait for the write: the app must learn of an abort even on a full disk.
    published.catch((error: unknown) => this.#writeFailed(error))
    this.#halted = decision.halted
    this.#outlook.look(pool, this.#admitted(), nowMs)
    this.#peers.look(wire.peers())
    search.update(nowMs)
    const { previous } = memory.value
    this.#teller.tell(decision, this.#admitted(), { nowMs, previous })
    const { act } = decision
    if (act.tag === 'fetch') {
      // Bytes are the app's to bring, and it brings them when it is told its turn.
      this.#staged = act.release
      return this.#lookIn(0)
    }
    const actMs = act.tag === 'undo' ? act.atMs : (decision.untilMs ?? nowMs + lookMs)
    const untilMs = Math.min(actMs, eras.untilMs ?? Infinity)
    this.#lookIn(Math.min(lookMs, Math.max(gatherMs, untilMs - nowMs)))
  }

  /** Read once per step, and not below the newest quorum-signed date (S47). */
  #nowMs(): number {
    const { authority } = this.#open()
    return Math.max(this.#machine.clock.wallMs(), signedDateMs(authority.believed))
  }

  #input(nowMs: number, eras: EraFacts): DecideInput {
    const { identity, memory, authority, pool, wire } = this.#open()
    const { believed } = authority
    const steadyMs = this.#machine.clock.steadyMs()
    const observed = { peers: wire.peers(), isInstalled: memory.value.running !== null }
    const held = {
      identity,
      believed,
      pool,
      wire,
      remembered: memory.value,
      staged: this.#staged,
      eras,
      platform: this.#platform,
      channel: this.#channel,
      trustSettled: this.#firstInstall.leftMs(believed, observed, steadyMs) === 0
    }
    return inputOf(held, { nowMs, steadyMs })
  }
}

/** What the factory gives beside the options. */
export interface Given {
  readonly platform: string
  readonly events: Events
}
