import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import type { Decision } from '../../core/rollout/decide/decision.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import type { EventStream } from './event-stream.ts'
import { toReleaseInfo } from './release-info.ts'

interface DecisionContext {
  readonly nowMs: number
  /** The z32 id of the previous release. */
  readonly previous: string | null
}

/** Emits `release`, `turn` and `halted` events from rollout decisions, without duplicates. */
export class DecisionEvents {
  readonly #events: EventStream
  readonly #platform: string
  readonly #emitted = new Set<string>()
  readonly #turns = new Set<string>()

  constructor(events: EventStream, platform: string) {
    this.#events = events
    this.#platform = platform
  }

  /** `admitted` holds the channel's releases, newest first. Events are emitted oldest first. */
  update(
    { halted, act }: Decision,
    admitted: readonly KnownRelease[],
    context: DecisionContext
  ): void {
    for (const known of admitted.toReversed()) {
      const hex = toHex(known.id)
      const release = toReleaseInfo(known, this.#platform)
      if (this.#isNew(`release ${hex}`)) this.#events.emit({ tag: 'release', release })
      const isHalted = halted.some((id) => equal(id, known.id))
      if (isHalted && this.#isNew(`halted ${hex}`)) {
        this.#events.emit({ tag: 'halted', release, undo: false, back: null })
      }
    }
    if (act.tag !== 'undo' && act.tag !== 'upgrade') return
    const known = admitted.find(({ id }) => equal(id, act.release))
    if (known === undefined) return
    if (act.tag === 'upgrade') this.#emitTurn(known, act.first)
    // Rollbacks are staggered so that the fleet does not restart all at once (S106).
    else if (act.atMs <= context.nowMs) this.#emitUndo(known, context.previous)
  }

  /** Allows `turn` to be emitted again for one release, or for all if `id` is null. */
  resetTurn(id: Bytes | null): void {
    if (id === null) this.#turns.clear()
    else this.#turns.delete(toHex(id))
  }

  #emitTurn(known: KnownRelease, first: boolean): void {
    const hex = toHex(known.id)
    if (this.#turns.has(hex)) return
    this.#turns.add(hex)
    this.#events.emit({ tag: 'turn', release: toReleaseInfo(known, this.#platform), first })
  }

  #emitUndo(known: KnownRelease, back: string | null): void {
    if (!this.#isNew(`undo ${toHex(known.id)}`)) return
    const release = toReleaseInfo(known, this.#platform)
    this.#events.emit({ tag: 'halted', release, undo: true, back })
  }

  #isNew(key: string): boolean {
    if (this.#emitted.has(key)) return false
    this.#emitted.add(key)
    return true
  }
}
