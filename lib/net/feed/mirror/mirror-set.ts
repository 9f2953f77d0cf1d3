import { equal, toHex, type Bytes } from '../../../core/base/bytes.ts'
import type { Code } from '../../../core/base/error-codes.ts'
import { isOtaError, OtaError, attempt } from '../../../core/base/errors.ts'
import type { Clock, Random, Disk, Log } from '../../../core/base/ports.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../../core/base/units.ts'
import { inBackground, Resource } from '../../../core/base/resource.ts'
import type { CoreRef } from '../../../core/records/authority/release.ts'
import type { AuthId } from '../../../core/records/frames/authority.ts'
import { withoutLogin } from '../../../core/records/mirror-location.ts'
import type { PartFault } from '../../../core/records/node-faults.ts'
import { createMirrorTransport, type MirrorTransportDeps } from './transport.ts'
import { MirrorClient } from './mirror-client.ts'
import { noop } from '../../../core/base/noop.ts'

/** Poll intervals. A node without peers polls more often. */
const pollMs = 10 * MINUTE
const pollAloneMs = MINUTE
const firstPollMs = 2 * SECOND
/** Limit per mirror and poll. Remaining files are read at the next poll. */
const maxFilesPerPoll = 512

/** Validates and stores statements and evidence from mirrors, as for those from peers. */
export interface MirrorConsumer {
  /** Selects the listed statements to download. */
  wants(ids: readonly AuthId[]): readonly Bytes[]
  /** Receives a requested statement. Returns false if it shows that the mirror misbehaves. */
  take(bytes: Bytes, id: Bytes): Promise<boolean>
  wantsEvidence(evidence: Bytes): boolean
  /** The key of the node whose membership the evidence needs first, or null. */
  unknownSigner?(evidence: Bytes): Bytes | null
  /** Like `take`, for such a membership. */
  takeMembership?(bytes: Bytes): boolean
  /** Like `take`, for evidence. */
  takeEvidence(bytes: Bytes, id: Bytes): boolean
  /** Whether the node also gets updates from peers. */
  hasPeers(): boolean
}

export interface MirrorSetOptions {
  /** Mirror addresses, as configured. */
  readonly urls: readonly string[]
  readonly network: Bytes
}

export interface MirrorSetDeps extends Pick<MirrorTransportDeps, 'proxyEnv'> {
  readonly clock: Clock
  readonly random: Random
  readonly disk: Disk
  readonly log: Log
}

/** The state of a mirror, for status output. */
export interface MirrorView {
  readonly url: string
  /** Why the mirror is currently skipped, or null. */
  readonly dropped: { readonly code: Code; readonly text: string; readonly untilMs: number } | null
}

/** How long a mirror is skipped after each kind of error. The default is one hour. */
const cooldownMs: Partial<Record<Code, number>> = {
  NO_PEERS: MINUTE,
  TIMEOUT: 5 * MINUTE,
  INCOMPLETE: 10 * MINUTE,
  HASH_MISMATCH: DAY,
  WRONG_NETWORK: DAY
}

/**
 * The configured mirrors: static file servers used as a fallback for peers. Mirrors are untrusted.
 * The consumer validates statements, blocks are verified against their core key, and every length
 * is bounded.
 */
export class MirrorSet extends Resource {
  readonly #deps: MirrorSetDeps
  readonly #mirrors: readonly MirrorClient[]
  readonly #network: Bytes
  readonly #cooldowns = new Map<MirrorClient, NonNullable<MirrorView['dropped']>>()
  /** The last error of each mirror that has not been read since. */
  readonly #errors = new Map<MirrorClient, Code>()
  /** Hex keys of the cores that each mirror lacks. Cleared when its index is reread. */
  readonly #missingCores = new Map<MirrorClient, Set<string>>()
  readonly #stop = new AbortController()
  #cancel: () => void = noop
  #polling: Promise<void> = Promise.resolve()

  /** Throws `CONFIG_INVALID` for an invalid address. */
  constructor(deps: MirrorSetDeps, { urls, network }: MirrorSetOptions) {
    super()
    this.#deps = deps
    this.#network = network
    const { signal } = this.#stop
    this.#mirrors = urls.map(
      (url) => new MirrorClient(withoutLogin(url), createMirrorTransport({ ...deps, signal }, url))
    )
  }

  protected async start(): Promise<void> {
    this.own({
      close: async () => {
        this.#stop.abort()
        this.#cancel()
        await this.#polling
      }
    })
  }

  views(): readonly MirrorView[] {
    return this.#mirrors.map((mirror) => ({
      url: mirror.name,
      dropped: this.#activeCooldown(mirror)
    }))
  }

  get faults(): readonly PartFault[] {
    return this.#mirrors.flatMap((mirror, index) => {
      const code = this.#errors.get(mirror)
      return code === undefined ? [] : [{ part: 'mirror', number: index + 1, code }]
    })
  }

  /** Starts polling the mirrors for statements and evidence. */
  follow(consumer: MirrorConsumer): void {
    if (this.#mirrors.length > 0) this.#pollAfter(firstPollMs, consumer)
  }

  /** A mirror that may have this core, or null. */
  pick(core: CoreRef): MirrorClient | null {
    const name = toHex(core.key)
    const candidates = this.#mirrors.filter(
      (mirror) =>
        this.#activeCooldown(mirror) === null && this.#missingCores.get(mirror)?.has(name) !== true
    )
    return candidates[Math.floor(this.#deps.random.next() * candidates.length)] ?? null
  }

  markMissing(mirror: MirrorClient, core: CoreRef): void {
    const missing = this.#missingCores.get(mirror) ?? new Set<string>()
    this.#missingCores.set(mirror, missing.add(toHex(core.key)))
  }

  /** Logs the error and puts the mirror on cooldown. */
  drop(mirror: MirrorClient, { code, message, facts }: OtaError): void {
    if (this.#stop.signal.aborted || this.#activeCooldown(mirror) !== null) return
    const { retryAfterMs } = facts
    const delayMs = typeof retryAfterMs === 'number' ? retryAfterMs : (cooldownMs[code] ?? HOUR)
    const untilMs = this.#deps.clock.steadyMs() + delayMs
    this.#errors.set(mirror, code)
    this.#cooldowns.set(mirror, { code, text: message, untilMs })
    this.#deps.log('mirror-dropped', { mirror: mirror.name, code, text: message })
  }

  #activeCooldown(mirror: MirrorClient): MirrorView['dropped'] {
    const cooldown = this.#cooldowns.get(mirror)
    if (cooldown === undefined) return null
    if (cooldown.untilMs > this.#deps.clock.steadyMs()) return cooldown
    this.#cooldowns.delete(mirror)
    return null
  }

  #pollAfter(delayMs: number, consumer: MirrorConsumer): void {
    if (this.#stop.signal.aborted) return
    const { clock, random } = this.#deps
    // Jitter keeps nodes that start together from polling together.
    const jitteredMs = delayMs * (0.8 + 0.4 * random.next())
    this.#cancel = clock.after(jitteredMs, () => {
      this.#polling = this.#poll(consumer).catch(inBackground)
    })
  }

  async #poll(consumer: MirrorConsumer): Promise<void> {
    for (const mirror of this.#mirrors) {
      if (this.#stop.signal.aborted) return
      if (this.#activeCooldown(mirror) !== null) continue
      const error = await attempt(() => this.#read(mirror, consumer))
      if (isOtaError(error)) this.drop(mirror, error)
      else this.#errors.delete(mirror)
    }
    this.#pollAfter(consumer.hasPeers() ? pollMs : pollAloneMs, consumer)
  }

  async #read(mirror: MirrorClient, consumer: MirrorConsumer): Promise<void> {
    const index = await mirror.index()
    if (index === null) {
      throw new OtaError('INCOMPLETE', 'it has no file "index"', {
        facts: { retryAfterMs: MINUTE }
      })
    }
    if (!equal(index.network, this.#network)) {
      throw new OtaError('WRONG_NETWORK', 'it is a mirror of another network')
    }
    this.#missingCores.delete(mirror)
    await this.#readStatements(mirror, index.statements, consumer)
    const missing = index.evidence.filter((id) => consumer.wantsEvidence(id))
    for (const id of missing.slice(0, maxFilesPerPoll)) {
      if (this.#stop.signal.aborted) return
      const bytes = await mirror.evidence(id)
      if (bytes === null) continue
      const signer = consumer.unknownSigner?.(bytes) ?? null
      const membership = signer && (await mirror.membership(signer))
      // The mirror may be in the middle of an update, so the evidence is requested again.
      if (signer !== null && membership === null) continue
      if (membership !== null && consumer.takeMembership?.(membership) === false)
        throw invalidContentError('a membership')
      if (!consumer.takeEvidence(bytes, id)) throw invalidContentError('evidence')
    }
  }

  /** Re-evaluates after each statement, since a first trust unlocks the others. */
  async #readStatements(
    mirror: MirrorClient,
    listed: readonly AuthId[],
    consumer: MirrorConsumer
  ): Promise<void> {
    const requested = new Set<string>()
    while (requested.size < maxFilesPerPoll && !this.#stop.signal.aborted) {
      const id = consumer.wants(listed).find((wanted) => !requested.has(toHex(wanted)))
      if (id === undefined) return
      requested.add(toHex(id))
      const bytes = await mirror.statement(id)
      if (bytes !== null && !(await consumer.take(bytes, id)))
        throw invalidContentError('a statement')
    }
  }
}

function invalidContentError(kind: string): OtaError {
  return new OtaError('HASH_MISMATCH', `it served ${kind} that is invalid or does not match its id`)
}
