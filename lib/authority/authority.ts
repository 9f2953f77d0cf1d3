import { equal, toHex, type Bytes } from '../base/bytes.ts'
import { isOtaError, OtaError, type Facts } from '../base/errors.ts'
import type { Disk, Log } from '../base/ports.ts'
import type { AuthId } from '../records/frames/authority.ts'
import type { Believed, Held } from '../trust/belief/believed.ts'
import { walkOn } from '../trust/belief/settle.ts'
import { statementId } from '../trust/ids.ts'
import type { Ruling } from '../trust/intake/admission.ts'
import { verdictOf, type Verdict } from '../trust/intake/admit.ts'
import { restore, type Stored, type Told } from '../trust/intake/restore.ts'
import { parseJoin, type Join } from '../trust/join.ts'
import { toName } from '../trust/names.ts'
import { Files, placeOf, writeOrder, type Filed, type Height } from './files.ts'
import { Parked } from './parked.ts'
import { Past } from './past.ts'
import { Round, type Arrival } from './round.ts'
import { offeredBytes, offeredIds, Wants } from './wants.ts'

export interface AuthorityOptions {
  /** Folder that stores this node's statements. It must have no other writer. */
  readonly folder: string
  /** The join string (`network[@version:trustId]`), as text or parsed. */
  readonly join: string | Join
  /** Current unix time in ms. Used only for alarms; it never affects the trust state. */
  readonly nowMs: () => number
}

/**
 * The single entry point for signed statements from any source. Statements are validated in order
 * and written durably before listeners are notified. On startup the trust state is rebuilt from the
 * files alone.
 */
export class Authority {
  readonly #files: Files
  readonly #log: Log
  readonly #nowMs: () => number
  readonly #wants = new Wants()
  #deferred = new Parked()
  readonly #listeners = new Set<(trustState: Believed) => void>()
  readonly #history: Past
  readonly #logged = new Set<string>()
  #trustState: Believed
  readonly #queue: QueuedStatement[] = []
  #isBusy = false
  #inUse: () => readonly Bytes[] = () => []

  private constructor(files: Files, log: Log, state: InitialState) {
    this.#files = files
    this.#log = log
    this.#nowMs = state.nowMs
    this.#trustState = state.believed
    this.#history = state.past
  }

  /**
   * Loads the trust state from disk. Throws `USAGE` for a bad join string, `BOOTSTRAP_MISMATCH` for
   * another network's folder or a damaged first trust (S25), and `BELOW_CHECKPOINT` if the stored
   * chain conflicts with the join string's checkpoint (S93). Disk errors propagate.
   */
  static async open(disk: Disk, log: Log, options: AuthorityOptions): Promise<Authority> {
    const { join: joinOption } = options
    const { network, checkpoint } = typeof joinOption === 'string' ? parseJoin(joinOption) : joinOption
    const files = new Files(disk, log, { folder: options.folder, network })
    const { join, heights } = await files.readSeen()
    const adopted = join?.checkpoint ?? null
    const storedFiles = await files.read()
    const stored = [...storedFiles.values()].map(({ statement, place }) => ({
      statement,
      settled: place === 'trusted'
    }))
    const trustState = restoreState({ network, checkpoint, adopted }, stored, files)
    assertSameBranch(trustState, { network, checkpoint })
    const digests = await files.readDigests()
    const past = new Past(files, heights, digests)
    const state = { believed: trustState, past, nowMs: options.nowMs }
    const authority = new Authority(files, log, state)
    await authority.#reconcileFiles(storedFiles)
    return authority
  }

  /** The current trust state: an immutable value, replaced on each change. */
  get believed(): Believed {
    return this.#trustState
  }

  /**
   * Whether `digest` matches one of this node's last 64 trust states, across restarts. A beacon
   * that reports such a digest is not ahead of this node (S40).
   */
  hadDigest(digest: Bytes): boolean {
    return this.#history.hadDigest(digest)
  }

  /** The highest (epoch, seq) ever admitted in a channel. Never decreases. */
  height(channel: string): Height | null {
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
  intake(bytes: Bytes, from: string): Promise<Verdict> {
    return new Promise((resolve, reject) => {
      this.#queue.push({ bytes, from, resolve, reject })
      if (!this.#isBusy) void this.#drain()
    })
  }

  /** Calls `listener` after each change is durable. Returns an unsubscribe function. */
  onChange(listener: (trustState: Believed) => void): () => void {
    this.#listeners.add(listener)
    return () => {
      this.#listeners.delete(listener)
    }
  }

  /** The AUTH_IDS list for a peer at trust version `peerTrust` (0 if it has no trust). */
  list(peerTrust = 0): readonly AuthId[] {
    return offeredIds(this.#trustState, peerTrust)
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

  async #processBatch(arrivals: readonly Arrival[]): Promise<readonly Verdict[]> {
    const parked = this.#deferred.fork()
    const batch = new Round({
      start: this.#trustState,
      inUse: this.#inUse(),
      parked,
      wants: this.#wants,
      nowMs: this.#nowMs()
    })
    try {
      const results = arrivals.map((arrival) => batch.take(arrival))
      const after = batch.believed()
      await this.#commit(after, batch)
      this.#deferred = parked
      for (const { ruling: result, from } of batch.said) this.#logResult(result, from)
      return results.map((result) => verdictOf(result, this.#trustState))
    } catch (error) {
      this.#wants.clear()
      throw error
    }
  }

  /** Writes the files, replaces the state, then notifies listeners. */
  async #commit(after: Believed, batch: Round): Promise<void> {
    const before = this.#trustState
    const changes = diffStates(before, after)
    if (changes === null) return
    await this.#persist(after, changes)
    this.#trustState = after
    this.#logChanges(before, batch)
    for (const listener of this.#listeners) listener(after)
    // A long chain advances 256 steps per cycle, each durable before the next (S20).
    const next = after.trust === before.trust ? null : walkOn(after)
    if (next !== null) await this.#commit(next, batch)
  }

  async #persist(after: Believed, { changed, gone }: Changes): Promise<void> {
    const before = this.#trustState
    await this.#write(changed, before.held)
    for (const entry of gone) await this.#files.remove(placeOf(entry), entry.any.known.id)
    // These writes are independent, and disk latency delays propagation, so run them in parallel.
    const adoptedChanged = !sameAdopted(before, after)
    await Promise.all([this.#history.noteHeights(after, adoptedChanged), this.#history.noteDigest(after)])
  }

  async #write(changed: readonly Held[], before: Believed['held']): Promise<void> {
    for (const entry of changed.toSorted((a, b) => writeOrder(a.any, b.any))) {
      const { id } = entry.any.known
      await this.#files.write(placeOf(entry), entry)
      const previous = before.get(toHex(id))
      if (previous !== undefined && placeOf(previous) !== placeOf(entry)) {
        await this.#files.remove(placeOf(previous), id)
      }
    }
  }

  /** Moves or removes files to match the restored state. */
  async #reconcileFiles(storedFiles: ReadonlyMap<string, Filed>): Promise<void> {
    for (const [hex, entry] of this.#trustState.held) {
      const location = storedFiles.get(hex)?.place ?? 'pending'
      if (location === placeOf(entry)) continue
      await this.#files.write(placeOf(entry), entry)
    }
    for (const [hex, { statement, place }] of storedFiles) {
      const entry = this.#trustState.held.get(hex)
      if (entry !== undefined && placeOf(entry) === place) continue
      await this.#files.remove(place, statementId(statement.canonical))
    }
    await this.#history.noteHeights(this.#trustState, false)
    await this.#history.noteDigest(this.#trustState)
  }

  /** Logs one event for each statement that was admitted or lapsed, whatever caused it (S36). */
  #logChanges(before: Believed, batch: Round): void {
    for (const [hex, { any: parsed, standing }] of this.#trustState.held) {
      const previous = before.held.get(hex)?.standing.tag
      if (standing.tag === previous) continue
      const facts: Facts = { id: hex, type: parsed.tag, from: batch.carrierOf(hex) ?? firstSender(batch) }
      if (standing.tag === 'admitted') this.#log('authority.admitted', facts)
      else if (previous === 'admitted') this.#log('authority.lapsed', { ...facts, code: standing.code })
    }
    if (this.#trustState.fork.length > 0 && before.fork.length === 0) {
      this.#log('authority.alarm', { code: 'TRUST_FORK', from: firstSender(batch) })
    }
  }

  #logResult(result: Ruling, from: string): void {
    if (result.tag === 'admitted' && result.alarm !== null) {
      this.#log('authority.alarm', { id: toHex(result.id), code: result.alarm, from })
    }
    if (result.tag === 'improved' || result.tag === 'known' || result.tag === 'admitted') return
    if (result.tag === 'pending' && !result.isNew) return
    const id = result.id === null ? null : toHex(result.id)
    if (this.#wasLogged(`${id ?? from} ${result.code}`)) return
    this.#log(`authority.${result.tag}`, { id, code: result.code, why: result.message, from })
  }

  /** Records `key` and reports whether it is a repeat, so a refusal is logged once (S99). */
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

function restoreState(roots: Told, stored: readonly Stored[], files: Files): Believed {
  try {
    return restore(roots, stored).believed
  } catch (error) {
    if (!isOtaError(error, 'BOOTSTRAP_MISMATCH')) throw error
    throw files.mismatch(`trusted/${toName(roots.network)}`, 'is damaged', error)
  }
}

interface InitialState {
  readonly believed: Believed
  readonly past: Past
  readonly nowMs: () => number
}

interface Changes {
  readonly changed: readonly Held[]
  readonly gone: readonly Held[]
}

/** The file changes between two states, or null if there is nothing to persist. */
function diffStates(before: Believed, after: Believed): Changes | null {
  if (after === before) return null
  const changed = [...after.held].filter(([hex, entry]) => {
    const previous = before.held.get(hex)
    return previous?.any !== entry.any || previous.settled !== entry.settled
  })
  const gone = [...before.held].filter(([hex]) => !after.held.has(hex))
  if (changed.length + gone.length === 0 && sameAdopted(before, after)) return null
  return { changed: changed.map(([, entry]) => entry), gone: gone.map(([, entry]) => entry) }
}

interface QueuedStatement extends Arrival {
  readonly resolve: (verdict: Verdict) => void
  readonly reject: (reason: unknown) => void
}

/** The batch's first sender, to which previously pending statements are attributed. */
function firstSender({ said }: Round): string {
  return said[0]?.from ?? ''
}

function sameAdopted({ adopted: a }: Believed, { adopted: b }: Believed): boolean {
  return a === b || (a !== null && b !== null && equal(a.id, b.id))
}

/** Throws if the stored chain is on a different branch than the join string's checkpoint (S93). */
function assertSameBranch({ trusts, adopted }: Believed, { checkpoint }: Join): void {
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
