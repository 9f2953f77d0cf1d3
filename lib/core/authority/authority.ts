import { equal, toHex, type Bytes } from '../base/bytes.ts'
import type { Code } from '../base/error-codes.ts'
import { isOtaError, OtaError, attempt, type Facts } from '../base/errors.ts'
import type { Disk, Log } from '../base/ports.ts'
import type { AuthId } from '../records/frames/authority.ts'
import type { TrustState, RetainedStatement } from '../trust/state/trust-state.ts'
import { advanceChain } from '../trust/state/derive-state.ts'
import { statementId } from '../trust/ids.ts'
import { Admission, type AdmissionResult } from '../trust/intake/admission.ts'
import { toAdmissionVerdict, type AdmissionVerdict } from '../trust/intake/admit.ts'
import type { Retention } from '../trust/intake/eviction.ts'
import { restoreTrustState } from '../trust/intake/restore.ts'
import { parseJoin, type Join } from '../trust/join-string.ts'
import { toZ32 } from '../trust/z32.ts'
import { decodeStatement } from '../records/authority/statement.ts'
import { unlinkedAncestors } from '../trust/state/unlinked-ancestors.ts'
import { compareOrder } from '../trust/state/release-order.ts'
import { authorityDigest } from '../trust/queries/state-digest.ts'
import {
  StatementStore,
  folderFor,
  writeOrder,
  type StatementFile,
  type ChannelHeight
} from './statement-store.ts'
import type { LoadCache } from './load-cache.ts'
import { DeferredStatements, shouldDefer } from './deferred-statements.ts'
import { offeredBytes, offeredIds, StatementRequests } from './statement-exchange.ts'

export interface AuthorityOptions extends Pick<Retention, 'statementsMax'> {
  /** Folder that stores this node's statements. It must have no other writer. */
  readonly folder: string
  /** The join string (`network[@version:trustId]`), as text or parsed. */
  readonly join: string | Join
  /** Current unix time in ms. Used only for alarms; it never affects the trust state. */
  readonly nowMs: () => number
  /** Must always be used with the same network. */
  readonly cache?: LoadCache
}

/**
 * The single entry point for signed statements from any source. Statements are validated in order
 * and written durably before listeners are notified. On startup the trust state is rebuilt from the
 * files alone.
 */
export class Authority {
  readonly #files: StatementStore
  readonly #log: Log
  readonly #nowMs: () => number
  readonly #statementsMax: number | undefined
  readonly #wants = new StatementRequests()
  #deferred = new DeferredStatements()
  readonly #listeners = new Set<(trustState: TrustState) => void>()
  readonly #history: TrustStateHistory
  readonly #logged = new Set<string>()
  #trustState: TrustState
  readonly #queue: QueuedStatement[] = []
  #isBusy = false
  #writeError: Code | null = null
  #inUse: () => readonly Bytes[] = () => []

  private constructor(files: StatementStore, log: Log, state: InitialState) {
    this.#files = files
    this.#log = log
    this.#nowMs = state.nowMs
    this.#statementsMax = state.statementsMax
    this.#trustState = state.trustState
    this.#history = state.history
  }

  /**
   * Loads the trust state from disk. Throws `USAGE` for a bad join string, `BOOTSTRAP_MISMATCH` for
   * another network's folder or a damaged first trust, and `BELOW_CHECKPOINT` if the stored
   * chain conflicts with the join string's checkpoint. Disk errors propagate.
   */
  static async open(disk: Disk, log: Log, options: AuthorityOptions): Promise<Authority> {
    const { join: joinOption, cache } = options
    const { network, checkpoint } =
      typeof joinOption === 'string' ? parseJoin(joinOption) : joinOption
    const files = new StatementStore(disk, log, options.folder, network)
    const { join, heights } = await files.readSeen()
    const storedFiles = await files.read(cache)
    const adopted = await files.repairSeen({ join, heights }, storedFiles)
    const stored = [...storedFiles.values()].map(({ statement, place }) => ({
      statement,
      settled: place === 'trusted'
    }))
    const roots = { network, checkpoint, adopted }
    const restored = attempt(
      () => cache?.restore(roots, stored) ?? restoreTrustState(roots, stored),
      'BOOTSTRAP_MISMATCH'
    )
    if (isOtaError(restored)) {
      throw files.mismatchError(`trusted/${toZ32(network)}`, 'is damaged', restored)
    }
    const { trustState } = restored
    assertSameBranch(trustState, { network, checkpoint })
    const digests = await files.readDigests()
    const past = new TrustStateHistory(files, heights, digests)
    const state = { ...options, trustState, history: past }
    const authority = new Authority(files, log, state)
    await authority.#reconcileFiles(storedFiles)
    return authority
  }

  /** The current trust state: an immutable value, replaced on each change. */
  get trustState(): TrustState {
    return this.#trustState
  }

  /**
   * Whether `digest` matches one of this node's last 64 trust states, across restarts. A beacon
   * that reports such a digest is not ahead of this node.
   */
  hadDigest(digest: Bytes): boolean {
    return this.#history.hadDigest(digest)
  }

  /** Whether received statements are still being validated or written. */
  get isBusy(): boolean {
    return this.#isBusy
  }

  /** Why the last new statement could not be stored; null if it was. */
  get writeError(): Code | null {
    return this.#writeError
  }

  /** The highest (epoch, seq) ever admitted in a channel. Never decreases. */
  height(channel: string): ChannelHeight | null {
    return this.#history.height(channel)
  }

  /** Exempts the releases in use (running, previous, candidate) from eviction. */
  protect(inUse: () => readonly Bytes[]): void {
    this.#inUse = inUse
  }

  /**
   * Validates and stores one encoded statement; `from` identifies the sender in the log. Malformed
   * input resolves to a refusal. Statements that arrive during a write form the next batch. Rejects
   * only on a disk error, leaving the state unchanged.
   */
  intake(bytes: Bytes, from: string): Promise<AdmissionVerdict> {
    return new Promise((resolve, reject) => {
      this.#queue.push({ bytes, from, resolve, reject })
      if (!this.#isBusy) void this.#drain()
    })
  }

  /** Calls `listener` after each change is durable. Returns an unsubscribe function. */
  onChange(listener: (trustState: TrustState) => void): () => void {
    this.#listeners.add(listener)
    return () => {
      this.#listeners.delete(listener)
    }
  }

  /** The AUTH_IDS list for a peer at trust version `peerTrust` (0 if it has no trust). */
  list(peerTrust = 0): readonly AuthId[] {
    return offeredIds(this.#trustState, peerTrust, this.#inUse())
  }

  /** An encoded statement with its signatures, or null if it is not offered to peers. */
  read(id: Bytes): Bytes | null {
    return offeredBytes(this.#trustState, id)
  }

  /** Selects the ids to request from a peer's list, most urgent first. */
  wants(ids: readonly AuthId[]): readonly Bytes[] {
    return this.#wants.list(this.#trustState, ids)
  }

  async #drain(): Promise<void> {
    this.#isBusy = true
    // Yield once so that statements submitted in the same tick share a batch.
    await Promise.resolve()
    while (this.#queue.length > 0) {
      const arrivals = this.#queue.splice(0, maxBatchSize)
      try {
        const verdicts = await this.#processBatch(arrivals)
        for (const [index, verdict] of verdicts.entries()) arrivals[index]?.resolve(verdict)
      } catch (error) {
        for (const { reject } of arrivals) reject(error)
      }
    }
    this.#isBusy = false
  }

  async #processBatch(
    arrivals: readonly IncomingStatement[]
  ): Promise<readonly AdmissionVerdict[]> {
    const deferred = this.#deferred.clone()
    const batch = new IntakeBatch({
      start: this.#trustState,
      inUse: this.#inUse(),
      statementsMax: this.#statementsMax,
      deferred: deferred,
      wants: this.#wants,
      nowMs: this.#nowMs()
    })
    try {
      const results = arrivals.map((arrival) => batch.take(arrival))
      const after = batch.finish()
      await this.#commit(after, batch)
      this.#deferred = deferred
      for (const { result, from } of batch.results) this.#logResult(result, from)
      return results.map((result) => toAdmissionVerdict(result, this.#trustState))
    } catch (error) {
      this.#wants.clear()
      throw error
    }
  }

  /** Writes the files, replaces the state, then notifies listeners. */
  async #commit(after: TrustState, batch: IntakeBatch): Promise<void> {
    const before = this.#trustState
    const changes = diffStates(before, after)
    if (changes === null) return
    const result = await attempt(() => this.#persist(after, changes))
    this.#writeError = isOtaError(result) ? result.code : null
    if (isOtaError(result)) throw result
    this.#trustState = after
    this.#logChanges(before, batch)
    for (const listener of this.#listeners) listener(after)
    // A long chain advances 256 steps per cycle, each durable before the next.
    const next = after.trust === before.trust ? null : advanceChain(after)
    if (next !== null) await this.#commit(next, batch)
  }

  async #persist(after: TrustState, { changed, removed }: Changes): Promise<void> {
    const before = this.#trustState
    await this.#write(changed, before.held)
    for (const entry of removed) await this.#files.remove(folderFor(entry), entry.parsed.known.id)
    // These writes are independent, and disk latency delays propagation, so run them in parallel.
    const adoptedChanged = !sameAdopted(before, after)
    await Promise.all([
      this.#history.recordHeights(after, adoptedChanged),
      this.#history.recordDigest(after)
    ])
  }

  async #write(changed: readonly RetainedStatement[], before: TrustState['held']): Promise<void> {
    for (const entry of changed.toSorted((a, b) => writeOrder(a.parsed, b.parsed))) {
      const { id } = entry.parsed.known
      await this.#files.write(folderFor(entry), entry)
      const previous = before.get(toHex(id))
      if (previous !== undefined && folderFor(previous) !== folderFor(entry)) {
        await this.#files.remove(folderFor(previous), id)
      }
    }
  }

  /** Moves or removes files to match the restored state. */
  async #reconcileFiles(storedFiles: ReadonlyMap<string, StatementFile>): Promise<void> {
    for (const [hex, entry] of this.#trustState.held) {
      const location = storedFiles.get(hex)?.place ?? 'pending'
      if (location === folderFor(entry)) continue
      await this.#files.write(folderFor(entry), entry)
    }
    for (const [hex, { statement, place }] of storedFiles) {
      const entry = this.#trustState.held.get(hex)
      if (entry !== undefined && folderFor(entry) === place) continue
      await this.#files.remove(place, statementId(statement.canonical))
    }
    await this.#history.recordHeights(this.#trustState, false)
    // The state does not depend on the digests, so it also opens on a full disk.
    await attempt(() => this.#history.recordDigest(this.#trustState), 'NO_SPACE')
  }

  /** Logs one event for each statement that was admitted or lapsed, whatever caused it. */
  #logChanges(before: TrustState, batch: IntakeBatch): void {
    for (const [hex, { parsed, status }] of this.#trustState.held) {
      const previous = before.held.get(hex)?.status.tag
      if (status.tag === previous) continue
      const facts: Facts = {
        id: hex,
        type: parsed.tag,
        from: batch.senderOf(hex) ?? firstSender(batch)
      }
      if (status.tag === 'admitted') this.#log('authority.admitted', facts)
      else if (previous === 'admitted')
        this.#log('authority.lapsed', { ...facts, code: status.code })
    }
    if (this.#trustState.fork.length > 0 && before.fork.length === 0) {
      this.#log('authority.alarm', { code: 'TRUST_FORK', from: firstSender(batch) })
    }
  }

  #logResult(result: AdmissionResult, from: string): void {
    if (result.tag === 'admitted' && result.alarm !== null) {
      this.#log('authority.alarm', { id: toHex(result.id), code: result.alarm, from })
    }
    if (result.tag === 'improved' || result.tag === 'known' || result.tag === 'admitted') return
    if (result.tag === 'pending' && !result.isNew) return
    const id = result.id === null ? null : toHex(result.id)
    if (this.#wasLogged(`${id ?? from} ${result.code}`)) return
    this.#log(`authority.${result.tag}`, { id, code: result.code, why: result.message, from })
  }

  /** Records `key` and reports whether it is a repeat, so a refusal is logged once. */
  #wasLogged(key: string): boolean {
    if (this.#logged.has(key)) return true
    if (this.#logged.size >= maxLoggedRefusals) this.#logged.clear()
    this.#logged.add(key)
    return false
  }
}

/** Maximum batch size. Listeners are notified only once the whole batch is written. */
const maxBatchSize = 64

/** The set of logged refusals is cleared at this size, at the cost of some repeated lines. */
const maxLoggedRefusals = 1_024

interface InitialState extends Pick<Retention, 'statementsMax'> {
  readonly trustState: TrustState
  readonly history: TrustStateHistory
  readonly nowMs: () => number
}

interface Changes {
  readonly changed: readonly RetainedStatement[]
  readonly removed: readonly RetainedStatement[]
}

/** The file changes between two states, or null if there is nothing to persist. */
function diffStates(before: TrustState, after: TrustState): Changes | null {
  if (after === before) return null
  const changed = [...after.held].filter(([hex, entry]) => {
    const previous = before.held.get(hex)
    return previous?.parsed !== entry.parsed || previous.settled !== entry.settled
  })
  const gone = [...before.held].filter(([hex]) => !after.held.has(hex))
  if (changed.length + gone.length === 0 && sameAdopted(before, after)) return null
  return { changed: changed.map(([, entry]) => entry), removed: gone.map(([, entry]) => entry) }
}

interface QueuedStatement extends IncomingStatement {
  readonly resolve: (verdict: AdmissionVerdict) => void
  readonly reject: (reason: unknown) => void
}

/** The batch's first sender, to which previously pending statements are attributed. */
function firstSender({ results }: IntakeBatch): string {
  return results[0]?.from ?? ''
}

function sameAdopted({ adopted: a }: TrustState, { adopted: b }: TrustState): boolean {
  return a === b || (a !== null && b !== null && equal(a.id, b.id))
}

/** Throws if the stored chain is on a different branch than the join string's checkpoint. */
function assertSameBranch({ trusts, adopted }: TrustState, { checkpoint }: Join): void {
  if (checkpoint === null || adopted === null || adopted.version < checkpoint.version) return
  const atVersion = trusts.filter(({ body }) => body.version === checkpoint.version)
  const conflicts =
    atVersion.length > 0
      ? !atVersion.some(({ id }) => equal(id, checkpoint.id))
      : adopted.version === checkpoint.version && !equal(adopted.id, checkpoint.id)
  if (!conflicts) return
  throw new OtaError('BELOW_CHECKPOINT', `stored trust ${checkpoint.version} has a different id`, {
    hint: 'the join string names another branch of this network; start with an empty home'
  })
}

/** An encoded statement, and its sender's name for the log. */
interface IncomingStatement {
  readonly bytes: Bytes
  readonly from: string
}

interface BatchResult {
  readonly result: AdmissionResult
  readonly from: string
}

interface IntakeBatchOptions extends Retention {
  readonly start: TrustState
  readonly deferred: DeferredStatements
  readonly wants: StatementRequests
  readonly nowMs: number
}

/**
 * Validates a batch of statements in memory; the caller must persist the result before using it.
 * Whenever the trust chain changes, deferred statements are retried, which may change it again.
 */
export class IntakeBatch {
  readonly #admission: Admission
  readonly #deferred: DeferredStatements
  readonly #wants: StatementRequests
  readonly #nowMs: number
  readonly #results: BatchResult[] = []
  /** The last sender of each statement, by hex id. */
  readonly #senders = new Map<string, string>()

  constructor({ start, deferred, wants, nowMs, ...retention }: IntakeBatchOptions) {
    this.#admission = new Admission(start, retention)
    this.#deferred = deferred
    this.#wants = wants
    this.#nowMs = nowMs
  }

  /** All results in order, including those of retried statements. */
  get results(): readonly BatchResult[] {
    return this.#results
  }

  senderOf(hex: string): string | null {
    return this.#senders.get(hex) ?? null
  }

  finish(): TrustState {
    return this.#admission.finish()
  }

  take(arrival: IncomingStatement): AdmissionResult {
    let { trusts } = this.#admission.view
    let ancestors = this.#countAncestors()
    const result = this.#takeOne(arrival)
    // The list is immutable, so a new identity means that the chain changed.
    while (trusts !== this.#admission.view.trusts || ancestors < this.#countAncestors()) {
      trusts = this.#admission.view.trusts
      ancestors = this.#countAncestors()
      // More keys are eligible now, so a copy that was tried before may count.
      if (ancestors > 0) this.#wants.clear()
      for (const deferred of this.#deferred.takeAll()) this.#takeOne(deferred)
    }
    return result
  }

  #countAncestors(): number {
    const { network, trusts, held } = this.#admission.view
    return unlinkedAncestors(network, trusts, held).length
  }

  #takeOne({ bytes, from }: IncomingStatement): AdmissionResult {
    const statement = attempt(() => decodeStatement(bytes))
    if (isOtaError(statement)) {
      const { code, message } = statement
      return this.#record({ tag: 'refused', code, message, id: null }, from)
    }
    const result = this.#admission.take(statement, this.#nowMs)
    this.#record(result, from)
    const { id } = result
    if (id === null) return result
    const hex = toHex(id)
    const { view } = this.#admission
    this.#wants.recordAttempt(view, hex, statement.entries.length)
    this.#senders.set(hex, from)
    const isNewlyPending = result.tag === 'pending' && result.isNew
    const earlier = isNewlyPending ? this.#deferred.takeById(id) : []
    if (shouldDefer(hex, result, statement, view)) this.#deferred.add({ id, bytes, from })
    return this.#mergeDeferred(result, earlier)
  }

  /** Merges deferred copies into a newly pending statement and returns the best result. */
  #mergeDeferred(result: AdmissionResult, earlier: readonly IncomingStatement[]): AdmissionResult {
    let best = result
    for (const arrival of earlier) {
      const next = this.#takeOne(arrival)
      if (next.tag === 'admitted' || next.tag === 'kept') best = next
    }
    return best
  }

  #record(result: AdmissionResult, from: string): AdmissionResult {
    this.#results.push({ result, from })
    return result
  }
}

/** Enough for a day of changes, which is the maximum age of a beacon. */
const maxDigests = 64

/** Durable history of the trust state: recent digests and the height of each channel. */
class TrustStateHistory {
  readonly #files: StatementStore
  #heights: ReadonlyMap<string, ChannelHeight>
  /** Oldest first. */
  #digests: readonly string[]

  constructor(
    files: StatementStore,
    heights: ReadonlyMap<string, ChannelHeight>,
    digests: readonly string[]
  ) {
    this.#files = files
    this.#heights = heights
    this.#digests = digests
  }

  /** Whether `digest` matches one of the last 64 trust states. */
  hadDigest(digest: Bytes): boolean {
    return this.#digests.includes(toHex(digest))
  }

  /** The highest (epoch, seq) that was ever admitted in a channel. */
  height(channel: string): ChannelHeight | null {
    return this.#heights.get(channel) ?? null
  }

  /** Records the state's digest. A repeated digest moves to the end. */
  async recordDigest(trustState: TrustState): Promise<void> {
    const digest = toHex(authorityDigest(trustState))
    if (this.#digests.at(-1) === digest) return
    const others = this.#digests.filter((other) => other !== digest)
    const digests = [...others, digest].slice(-maxDigests)
    await this.#files.writeDigests(digests)
    this.#digests = digests
  }

  /** Raises the heights. `adoptedChanged` forces a write, as the file also holds that trust. */
  async recordHeights(trustState: TrustState, adoptedChanged: boolean): Promise<void> {
    const heights = new Map(this.#heights)
    for (const { body } of trustState.releases) {
      const current = heights.get(body.channel)
      if (current !== undefined && compareOrder(body, current) <= 0) continue
      heights.set(body.channel, { epoch: body.epoch, seq: body.seq })
    }
    const hasRisen = [...heights].some(([channel, height]) => this.#heights.get(channel) !== height)
    if (!hasRisen && !adoptedChanged) return
    await this.#files.writeSeen(trustState, heights)
    this.#heights = heights
  }
}
