import { compare, equal, toHex, type Bytes } from '../../base/bytes.ts'
import type { Believed, Held } from './believed.ts'
import type { Checkpoint } from './chain.ts'
import { judge } from './judge.ts'
import type {
  AnyKnown,
  KnownControl,
  KnownEra,
  KnownRelease,
  KnownRevoke,
  KnownTrust
} from './known.ts'
import { withoutReuse } from './reuse.ts'
import { insert, remove } from './sorted.ts'
import { baseOf, byChannel, judged, settle } from './settle.ts'
import type { Item, Scene } from './standing.ts'

/**
 * A mutable trust state, updated incrementally with the same result as `deriveTrustState`. A change
 * of trusts recomputes everything. Otherwise there are only two dependencies: a widen depends on
 * its release, and a release on others with the same draw number.
 */
export class Ledger implements Believed {
  readonly network: Bytes
  readonly checkpoint: Checkpoint | null
  #adopted: Checkpoint | null = null
  #trust: KnownTrust | null = null
  #trusts: readonly KnownTrust[] = []
  #fork: readonly KnownTrust[] = []
  #held = new Map<string, Held>()
  #releases: KnownRelease[] = []
  #controls: KnownControl[] = []
  #eras: KnownEra[] = []
  #revokes: KnownRevoke[] = []
  #lifted: ReadonlySet<string> = new Set()
  readonly #waiting = new Set<string>()
  readonly #widens = new Set<string>()
  #bytes = 0
  #snapshot: Believed | null

  constructor(start: Believed) {
    this.network = start.network
    this.checkpoint = start.checkpoint
    this.#snapshot = start
    this.#copy(start)
  }

  /** Reuses the ledger that produced `start` if it is still unclaimed, or creates one. */
  static of(start: Believed): Ledger {
    const last = reusableLedgers.get(start)
    reusableLedgers.delete(start)
    return last ?? new Ledger(start)
  }

  get adopted(): Checkpoint | null {
    return this.#adopted
  }

  get trust(): KnownTrust | null {
    return this.#trust
  }

  get trusts(): readonly KnownTrust[] {
    return this.#trusts
  }

  get fork(): readonly KnownTrust[] {
    return this.#fork
  }

  get held(): ReadonlyMap<string, Held> {
    return this.#held
  }

  get releases(): readonly KnownRelease[] {
    return this.#releases
  }

  get controls(): readonly KnownControl[] {
    return this.#controls
  }

  get eras(): readonly KnownEra[] {
    return this.#eras
  }

  get revokes(): readonly KnownRevoke[] {
    return this.#revokes
  }

  get lifted(): ReadonlySet<string> {
    return this.#lifted
  }

  /** Hex ids of the statements that have never reached their quorum. */
  get waiting(): ReadonlySet<string> {
    return this.#waiting
  }

  /** Number of statements that have reached their quorum. */
  get settledCount(): number {
    return this.#held.size - this.#waiting.size
  }

  /** Approximate size of the settled statements on disk, excluding length prefixes. */
  get settledBytes(): number {
    return this.#bytes
  }

  /** An immutable snapshot. Returns the same object until something changes. */
  believed(): Believed {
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
      releases: [...this.#releases],
      controls: [...this.#controls],
      eras: [...this.#eras],
      revokes: [...this.#revokes],
      held: new Map(this.#held)
    }
    return this.#snapshot
  }

  /** Returns a snapshot and releases this ledger for reuse by `Ledger.of`. */
  close(): Believed {
    const trustState = this.believed()
    reusableLedgers.set(trustState, this)
    return trustState
  }

  /** Adds or replaces a statement under its hex id and returns it with its status. */
  put(hex: string, parsed: AnyKnown): Held {
    const before = this.#held.get(hex)
    const item: Item = { any: parsed, settled: before?.settled ?? false }
    if (parsed.tag === 'trust') {
      const items = new Map<string, Item>(this.#held)
      this.#reset(settle({ ...baseOf(this), items: items.set(hex, item) }))
      return this.#held.get(hex) ?? judged(item, this.#context())
    }
    this.#set(hex, judged(item, this.#context()))
    if (parsed.tag === 'release') this.#updateDependents(parsed.known, before === undefined)
    return this.#held.get(hex) ?? judged(item, this.#context())
  }

  /** Removes statements by hex id. */
  drop(hexIds: Iterable<string>): void {
    const trusts: string[] = []
    for (const hex of hexIds) {
      const entry = this.#held.get(hex)
      if (entry === undefined) continue
      if (entry.any.tag === 'trust') trusts.push(hex)
      this.#unset(hex)
      if (entry.any.tag === 'release') this.#updateDependents(entry.any.known, true)
    }
    if (trusts.length > 0) this.#reset(settle({ ...baseOf(this), items: this.#held }))
  }

  /** Evaluates a statement without storing it. */
  look(parsed: AnyKnown): Held {
    const item: Item = { any: parsed, settled: false }
    return { ...item, standing: judge(item, this.#context()) }
  }

  #context(): Scene {
    const chain = { current: this.#trust, path: this.#trusts, fork: this.#fork }
    return { network: this.network, checkpoint: this.checkpoint, chain, items: this.#held }
  }

  /** Re-evaluates dependent statements after a release is added, removed or signed again. */
  #updateDependents({ id, body }: KnownRelease, addedOrRemoved: boolean): void {
    if (body.drawNumber !== null) this.#updateDrawGroup(body.drawNumber)
    if (!addedOrRemoved) return
    const widens = [...this.#widens].flatMap((hex) => {
      const entry = this.#held.get(hex)
      const targetsRelease = entry?.any.tag === 'control' && equal(entry.any.known.body.release, id)
      return targetsRelease ? [[hex, entry] as const] : []
    })
    for (const [hex, entry] of widens) this.#set(hex, judged(entry, this.#context()))
  }

  #updateDrawGroup(drawNumber: number): void {
    const context = this.#context()
    const group: [string, Held][] = []
    for (const [hex, entry] of this.#held) {
      if (entry.any.tag !== 'release' || entry.any.known.body.drawNumber !== drawNumber) continue
      group.push([hex, judged(entry, context)])
    }
    for (const [hex, entry] of withoutReuse(group, context)) this.#set(hex, entry)
  }

  #set(hex: string, entry: Held): void {
    this.#unset(hex)
    this.#snapshot = null
    this.#held.set(hex, entry)
    this.#track(hex, entry)
    if (entry.standing.tag === 'admitted') this.#addAdmitted(entry.any)
  }

  #unset(hex: string): void {
    const entry = this.#held.get(hex)
    if (entry === undefined) return
    this.#snapshot = null
    this.#held.delete(hex)
    this.#widens.delete(hex)
    if (!this.#waiting.delete(hex)) this.#bytes -= sizeOf(entry.any)
    if (entry.standing.tag === 'admitted') this.#removeAdmitted(entry.any)
  }

  #addAdmitted(parsed: AnyKnown): void {
    if (parsed.tag === 'release') insert(this.#releases, parsed.known, byChannel)
    if (parsed.tag === 'era') insert(this.#eras, parsed.known, byId)
    if (parsed.tag === 'revoke') insert(this.#revokes, parsed.known, byId)
    if (parsed.tag !== 'control') return
    insert(this.#controls, parsed.known, byId)
    const { action, lifts } = parsed.known.body
    if (action === 'resume') this.#lifted = new Set([...this.#lifted, ...lifts.map(toHex)])
  }

  #removeAdmitted(parsed: AnyKnown): void {
    if (parsed.tag === 'release') remove(this.#releases, parsed.known, byChannel)
    if (parsed.tag === 'era') remove(this.#eras, parsed.known, byId)
    if (parsed.tag === 'revoke') remove(this.#revokes, parsed.known, byId)
    if (parsed.tag !== 'control') return
    remove(this.#controls, parsed.known, byId)
    if (parsed.known.body.action === 'resume') this.#lifted = liftedBy(this.#controls)
  }

  /** Preserves the identity of an unchanged chain, which callers compare to detect changes. */
  #reset(state: Believed): void {
    const before = this.#trusts
    this.#copy(state)
    if (before.length === state.trusts.length && before.every((trust, i) => trust === state.trusts[i])) {
      this.#trusts = before
    }
    this.#snapshot = { ...state, trusts: this.#trusts }
  }

  #copy(from: Believed): void {
    this.#adopted = from.adopted
    this.#trust = from.trust
    this.#trusts = from.trusts
    this.#fork = from.fork
    this.#lifted = from.lifted
    this.#held = new Map(from.held)
    this.#releases = [...from.releases]
    this.#controls = [...from.controls]
    this.#eras = [...from.eras]
    this.#revokes = [...from.revokes]
    this.#waiting.clear()
    this.#widens.clear()
    this.#bytes = 0
    this.#held.forEach((entry, hex) => this.#track(hex, entry))
  }

  #track(hex: string, entry: Held): void {
    const { any: parsed } = entry
    if (isWaiting(entry)) this.#waiting.add(hex)
    else this.#bytes += sizeOf(parsed)
    if (parsed.tag === 'control' && parsed.known.body.action === 'widen') this.#widens.add(hex)
  }
}

const reusableLedgers = new WeakMap<Believed, Ledger>()

/** Hex ids lifted by the resumes among `controls`. */
function liftedBy(controls: readonly KnownControl[]): ReadonlySet<string> {
  const resumes = controls.filter(({ body }) => body.action === 'resume')
  return new Set(resumes.flatMap(({ body }) => body.lifts.map(toHex)))
}

function isWaiting({ settled, standing }: Held): boolean {
  return !settled && standing.tag !== 'admitted' && standing.tag !== 'kept'
}

function sizeOf({ known }: AnyKnown): number {
  const { canonical, entries } = known.statement
  let size = canonical.byteLength
  for (const { bytes } of entries) size += bytes.byteLength
  return size
}

interface Identified {
  readonly id: Bytes
}

function byId(a: Identified, b: Identified): number {
  return compare(a.id, b.id)
}
