/**
 * Updates the trust state (the signed statements that a node stores, and which are in force) one statement at
 * a time. A trust is a version of the network's list of keys. A widen opens a rollout's next stage, and a
 * draw number selects a release's one-time random values. "Settled" means that it once had enough signatures.
 */

import { compare, equal, toHex, type Bytes } from '../../base/bytes.ts'
import type { TrustState, RetainedStatement } from './trust-state.ts'
import type { Checkpoint } from './chain.ts'
import { evaluateStatement } from './evaluate-statement.ts'
import type {
  ParsedStatement,
  KnownControl,
  KnownEra,
  KnownRelease,
  KnownRevoke,
  KnownTrust,
  KnownStatement
} from './known-statement.ts'
import { markReusedDraws } from './draw-reuse.ts'
import { insertSorted, removeSorted } from '../../base/collections.ts'
import {
  toStateInput,
  byChannel,
  withStatus,
  deriveTrustState,
  isRetirement,
  liftedBy
} from './derive-state.ts'
import type { StatementItem, EvaluationContext } from './statement-status.ts'
import { type Control, retirementOf } from '../../records/authority/control.ts'

/**
 * A mutable trust state. It gives the same result as `deriveTrustState`, but evaluates only what
 * each new statement can affect. A change of trusts or retirements recomputes everything. Otherwise
 * only two dependencies exist: a widen depends on its release, and a release depends on other
 * releases with the same draw number. Change the fields only through the methods.
 */
export class Ledger implements TrustState {
  readonly network: Bytes
  readonly checkpoint: Checkpoint | null
  adopted: Checkpoint | null = null
  trust: KnownTrust | null = null
  trusts: readonly KnownTrust[] = []
  fork: readonly KnownTrust[] = []
  held = new Map<string, RetainedStatement>()
  releases: KnownRelease[] = []
  controls: KnownControl[] = []
  eras: KnownEra[] = []
  revokes: KnownRevoke[] = []
  lifted: ReadonlySet<string> = new Set()
  /** Hex ids of the statements that have never reached their quorum. */
  readonly waiting = new Set<string>()
  readonly #widens = new Set<string>()
  #retirements: readonly Control[] = []
  /** Approximate size of the settled statements on disk, excluding length prefixes. */
  settledBytes = 0
  #snapshot: TrustState | null

  constructor(start: TrustState) {
    this.network = start.network
    this.checkpoint = start.checkpoint
    this.#snapshot = start
    this.#copy(start)
  }

  /** Reuses the ledger that produced `start` if it is still unclaimed, or creates one. */
  static of(start: TrustState): Ledger {
    const last = reusableLedgers.get(start)
    reusableLedgers.delete(start)
    return last ?? new Ledger(start)
  }

  /** Number of statements that have reached their quorum. */
  get settledCount(): number {
    return this.held.size - this.waiting.size
  }

  /** An immutable snapshot. Returns the same object until something changes. */
  snapshot(): TrustState {
    if (this.#snapshot !== null) return this.#snapshot
    const { network, checkpoint, adopted, trust, trusts, fork, lifted } = this
    this.#snapshot = {
      network,
      checkpoint,
      adopted,
      trust,
      trusts,
      fork,
      lifted,
      releases: [...this.releases],
      controls: [...this.controls],
      eras: [...this.eras],
      revokes: [...this.revokes],
      held: new Map(this.held)
    }
    return this.#snapshot
  }

  /** Returns a snapshot and releases this ledger for reuse by `Ledger.of`. */
  close(): TrustState {
    const trustState = this.snapshot()
    reusableLedgers.set(trustState, this)
    return trustState
  }

  /** Adds or replaces a statement under its hex id and returns it with its status. */
  put(hex: string, parsed: ParsedStatement): RetainedStatement {
    const before = this.held.get(hex)
    const item: StatementItem = { parsed, settled: before?.settled ?? false }
    if (parsed.tag === 'trust' || isRetirement(parsed)) {
      const items = new Map<string, StatementItem>(this.held)
      this.#reset(deriveTrustState({ ...toStateInput(this), items: items.set(hex, item) }))
    } else this.#set(hex, withStatus(item, this.#context()))
    if (parsed.tag === 'release') this.#updateDependents(parsed.known, before === undefined)
    return this.held.get(hex) ?? withStatus(item, this.#context())
  }

  /** Removes statements by hex id. */
  drop(hexIds: Iterable<string>): void {
    const trusts: string[] = []
    for (const hex of hexIds) {
      const entry = this.held.get(hex)
      if (entry === undefined) continue
      if (entry.parsed.tag === 'trust') trusts.push(hex)
      this.#unset(hex)
      if (entry.parsed.tag === 'release') this.#updateDependents(entry.parsed.known, true)
    }
    if (trusts.length > 0)
      this.#reset(deriveTrustState({ ...toStateInput(this), items: this.held }))
  }

  /** Evaluates a statement without storing it. */
  preview(parsed: ParsedStatement): RetainedStatement {
    const item: StatementItem = { parsed, settled: false }
    return { ...item, status: evaluateStatement(item, this.#context()) }
  }

  #context(): EvaluationContext {
    const chain = { current: this.trust, path: this.trusts, fork: this.fork }
    const { network, checkpoint, held: items } = this
    return { network, checkpoint, chain, items, retirements: this.#retirements }
  }

  /** Re-evaluates dependent statements after a release is added, removed or signed again. */
  #updateDependents({ id, body }: KnownRelease, addedOrRemoved: boolean): void {
    if (body.drawNumber !== null) this.#updateDrawGroup(body.drawNumber)
    if (!addedOrRemoved) return
    const widens = [...this.#widens].flatMap((hex) => {
      const entry = this.held.get(hex)
      const targetsRelease =
        entry?.parsed.tag === 'control' && equal(entry.parsed.known.body.release, id)
      return targetsRelease ? [[hex, entry] as const] : []
    })
    for (const [hex, entry] of widens) this.#set(hex, withStatus(entry, this.#context()))
  }

  #updateDrawGroup(drawNumber: number): void {
    const context = this.#context()
    const group: [string, RetainedStatement][] = []
    for (const [hex, entry] of this.held) {
      if (entry.parsed.tag !== 'release' || entry.parsed.known.body.drawNumber !== drawNumber)
        continue
      group.push([hex, withStatus(entry, context)])
    }
    for (const [hex, entry] of markReusedDraws(group, context)) this.#set(hex, entry)
  }

  #set(hex: string, entry: RetainedStatement): void {
    this.#unset(hex)
    this.#snapshot = null
    this.held.set(hex, entry)
    this.#track(hex, entry)
    if (entry.status.tag === 'admitted') this.#addAdmitted(entry.parsed)
  }

  #unset(hex: string): void {
    const entry = this.held.get(hex)
    if (entry === undefined) return
    this.#snapshot = null
    this.held.delete(hex)
    this.#widens.delete(hex)
    if (!this.waiting.delete(hex)) this.settledBytes -= sizeOf(entry.parsed)
    if (entry.status.tag === 'admitted') this.#removeAdmitted(entry.parsed)
  }

  #addAdmitted(parsed: ParsedStatement): void {
    if (parsed.tag === 'release') insertSorted(this.releases, parsed.known, byChannel)
    if (parsed.tag === 'era') insertSorted(this.eras, parsed.known, byId)
    if (parsed.tag === 'revoke') insertSorted(this.revokes, parsed.known, byId)
    if (parsed.tag !== 'control') return
    insertSorted(this.controls, parsed.known, byId)
    const { action, lifts } = parsed.known.body
    if (action === 'resume') this.lifted = new Set([...this.lifted, ...lifts.map(toHex)])
  }

  #removeAdmitted(parsed: ParsedStatement): void {
    if (parsed.tag === 'release') removeSorted(this.releases, parsed.known, byChannel)
    if (parsed.tag === 'era') removeSorted(this.eras, parsed.known, byId)
    if (parsed.tag === 'revoke') removeSorted(this.revokes, parsed.known, byId)
    if (parsed.tag !== 'control') return
    removeSorted(this.controls, parsed.known, byId)
    if (parsed.known.body.action === 'resume') this.lifted = liftedBy(this.controls)
  }

  /** Preserves the identity of an unchanged chain, which callers compare to detect changes. */
  #reset(state: TrustState): void {
    const before = this.trusts
    this.#copy(state)
    if (
      before.length === state.trusts.length &&
      before.every((trust, i) => trust === state.trusts[i])
    ) {
      this.trusts = before
    }
    this.#snapshot = { ...state, trusts: this.trusts }
  }

  #copy(from: TrustState): void {
    this.adopted = from.adopted
    this.trust = from.trust
    this.trusts = from.trusts
    this.fork = from.fork
    this.lifted = from.lifted
    this.held = new Map(from.held)
    this.releases = [...from.releases]
    this.controls = [...from.controls]
    this.#retirements = from.controls
      .map(({ body }) => body)
      .filter((body) => retirementOf(body) !== null)
    this.eras = [...from.eras]
    this.revokes = [...from.revokes]
    this.waiting.clear()
    this.#widens.clear()
    this.settledBytes = 0
    this.held.forEach((entry, hex) => this.#track(hex, entry))
  }

  #track(hex: string, entry: RetainedStatement): void {
    const { parsed } = entry
    if (isWaiting(entry)) this.waiting.add(hex)
    else this.settledBytes += sizeOf(parsed)
    if (parsed.tag === 'control' && parsed.known.body.action === 'widen') this.#widens.add(hex)
  }
}

const reusableLedgers = new WeakMap<TrustState, Ledger>()

function isWaiting({ settled, status }: RetainedStatement): boolean {
  return !settled && status.tag !== 'admitted' && status.tag !== 'kept'
}

function sizeOf({ known }: ParsedStatement): number {
  const { canonical, entries } = known.statement
  let size = canonical.byteLength
  for (const { bytes } of entries) size += bytes.byteLength
  return size
}

function byId(a: KnownStatement<unknown>, b: KnownStatement<unknown>): number {
  return compare(a.id, b.id)
}
