import { SECOND, HOUR, MINUTE } from '../../../core/base/units.ts'
import { toHex, type Bytes } from '../../../core/base/bytes.ts'
import type { Log } from '../../../core/base/ports.ts'
import { isOtaError } from '../../../core/base/errors.ts'
import { decodeEvidence } from '../../../core/records/evidence/envelope.ts'
import type { SetRef } from '../../../core/records/frames/set-ref.ts'
import type { GossipContext, AuthoritySource } from '../context.ts'
import type { PeerCache } from '../discovery/peer-cache.ts'
import type { SwarmAdapter } from '../discovery/swarm.ts'
import type { PeerExchange } from '../discovery/peer-exchange.ts'
import type { ConnectionManager } from '../connection-manager.ts'
import { evictOldest } from '../collections.ts'

/** A whole fleet goes stale at the same moment and must not reconnect all at once. */
const jitterMs = 30 * SECOND

/** The action for each step. */
export type SearchActions = Readonly<Record<SearchStep, () => void>>

/** Searches for statements that current peers do not provide, escalating every five minutes. */
export class StatementSearch {
  readonly #context: GossipContext
  readonly #actions: SearchActions
  /** Queries all peers before each step, including those that joined since the last one. */
  readonly #queryPeers: () => void
  #state: SearchState = idleSearch
  #cancel: (() => void) | null = null

  constructor(context: GossipContext, actions: SearchActions, queryPeers: () => void) {
    this.#context = context
    this.#actions = actions
    this.#queryPeers = queryPeers
  }

  /** The last step taken, 1 to 6, or 0 if no search is running. */
  get step(): number {
    return this.#state.step
  }

  get isRunning(): boolean {
    return this.#state.dueMs !== null
  }

  start(): void {
    this.#state = beginSearch(this.#state, this.#context.clock.steadyMs())
    if (this.#cancel === null) this.#advance()
  }

  stop(): void {
    this.#cancel?.()
    this.#cancel = null
    if (this.isRunning) this.#context.log('search-over', { rung: this.step })
    this.#state = idleSearch
  }

  close(): void {
    this.#cancel?.()
    this.#cancel = null
    this.#state = idleSearch
  }

  #advance(): void {
    const { clock, random, log } = this.#context
    const nowMs = clock.steadyMs()
    const { state, step } = advanceSearch(this.#state, nowMs)
    this.#state = state
    // Set the timer first, because the step may stop the search.
    const waitMs = Math.max(1, (state.dueMs ?? nowMs) - nowMs) + random.next() * jitterMs
    this.#cancel = clock.after(waitMs, () => this.#advance())
    if (step === null) return
    log('search', { rung: step })
    this.#queryPeers()
    this.#actions[step]()
  }
}

/** Search steps, least disruptive first. */
type SearchStep = 1 | 2 | 3 | 4 | 5 | 6

const lastStep = 6
/** Time allowed for each step to take effect. */
const stepIntervalMs = 5 * MINUTE
/** Pause after the last step, so that an isolated node keeps trying without constant churn. */
const restartDelayMs = HOUR

/** `dueMs` is the monotonic time of the next step, or null if no search is running. */
export interface SearchState {
  /** The last step taken, or 0. */
  readonly step: number
  readonly dueMs: number | null
}

export const idleSearch: SearchState = { step: 0, dueMs: null }

/** Starts a search with its first step due immediately. A running search is unchanged. */
export function beginSearch(state: SearchState, nowMs: number): SearchState {
  return state.dueMs === null ? { step: 0, dueMs: nowMs } : state
}

/**
 * Advances if a step is due, but never by more than one, even after a suspend. Starts over an hour
 * after the last step.
 */
export function advanceSearch(
  state: SearchState,
  nowMs: number
): { readonly state: SearchState; readonly step: SearchStep | null } {
  const { dueMs } = state
  if (dueMs === null || nowMs < dueMs) return { state, step: null }
  // Always in the range 1 to 6.
  const step = ((state.step % lastStep) + 1) as SearchStep
  return {
    state: { step, dueMs: nowMs + (step === lastStep ? restartDelayMs : stepIntervalMs) },
    step
  }
}

/** Step 2 dials this many exchanged keys, and as many cached peers. */
const extraDials = 8
const outOfBandMessage = 'no peer has the missing statements: import them from a file'

interface SearchStepDeps {
  readonly log: Log
  readonly swarm: Pick<SwarmAdapter, 'key' | 'refresh' | 'redialStaticPeers' | 'renew'>
  readonly links: Pick<ConnectionManager, 'peers' | 'leave' | 'shedInbound'>
  readonly exchange: Pick<PeerExchange, 'findPeers'>
  readonly peerCache: Pick<PeerCache, 'dial'>
  /** Returns the error handler for a named step. */
  readonly failed: (step: string) => (error: unknown) => void
}

/** The actions for finding better-informed peers, least disruptive first. */
export function createSearchSteps(deps: SearchStepDeps): SearchActions {
  const { log, swarm, links, exchange, peerCache, failed } = deps
  return {
    1: () => swarm.refresh(failed('refresh')),
    2: () => {
      exchange.findPeers(extraDials)
      peerCache.dial(extraDials)
    },
    3: () => swarm.redialStaticPeers(failed('static peers')),
    4: () => renew(deps),
    5: () => log('search-shed', { peers: links.shedInbound() }),
    6: () => log('out-of-band', { text: outOfBandMessage })
  }
}

/** Rejoins with a new key, which forces an eclipse attacker to start over. */
function renew({ log, swarm, links, failed }: SearchStepDeps): void {
  const oldPeers = links.peers
  const report = failed('renew')
  const renewed = swarm.renew(report, () => {
    links.leave(oldPeers)
    log('search-renewed', { key: toHex(swarm.key) })
  })
  renewed.catch(report)
}

const beaconType = 51
/** Digests are remembered because a beacon repeats its digest every ten minutes. */
const maxSeenDigests = 64

/**
 * Detects beacons with an authority digest that this node has never had, reporting each digest
 * once. Callers decide whether to wait or keep searching for the statements.
 */
export class BeaconDigestTracker {
  readonly #network: Bytes
  readonly #authority: AuthoritySource
  readonly #seen = new Set<string>()

  constructor(network: Bytes, authority: AuthoritySource) {
    this.#network = network
    this.#authority = authority
  }

  /** Whether `item`, accepted into set `ref`, is a beacon with an unknown, unreported digest. */
  isNew(item: Bytes, ref: SetRef | null): boolean {
    if (ref?.type !== beaconType) return false
    const digest = this.#readDigest(item)
    if (digest === null || this.#authority.hadDigest(digest)) return false
    const name = toHex(digest)
    if (this.#seen.has(name)) return false
    this.#seen.add(name)
    evictOldest(this.#seen, maxSeenDigests)
    return true
  }

  #readDigest(item: Bytes): Bytes | null {
    try {
      const { body } = decodeEvidence(item, this.#network)
      return body.tag === 'beacon' ? body.beacon.digest : null
    } catch (error) {
      if (!isOtaError(error)) throw error
      return null
    }
  }
}
