/**
 * Stores each member's latest presence record: a signed heartbeat that says which release the node runs and
 * which rollout it follows, or that it has shut down.
 */

import { alloc, toChars, toHex, type Bytes } from '../base/bytes.ts'
import { DAY, MINUTE, SECOND } from '../base/units.ts'
import { EVIDENCE, type Evidence, type Presence } from '../records/evidence/types.ts'
import { evidenceId } from '../trust/ids.ts'
import {
  duplicate,
  ignored,
  maxClockSkewMs,
  rejected,
  type OfferResult,
  type SetRef,
  type SetView
} from './gossip-interface.ts'
import { viewMember, setView } from './set-view-index.ts'

const ref: SetRef = { type: EVIDENCE.presence, subject: alloc(8), a: 0, b: 0, c: 0 }
const recordsMax = 1_024
const retentionMs = DAY
/** The longest interval between two records. A node that claims more is not awaited for longer. */
export const slowIntervalMs = 10 * MINUTE

export interface NodePresence {
  readonly hex: string
  readonly key: Bytes
  readonly state: Presence['state']
  /** The first 16 bytes of the id of the release whose rollout it follows, in hex; else zeros. */
  readonly subject: string
  /** The first 8 bytes of the id of the release that it runs, in hex; else zeros. */
  readonly running: string
  readonly seq: number
  readonly signedMs: number
  /** When it was received, or about when it was signed if that was long before. */
  readonly heardMs: number
  /** The interval at which the node repeats it; 0 if it does not. */
  readonly everyMs: number
  /** When this machine last heard that the node had shut down cleanly. */
  readonly leftMs?: number | undefined
}

/** The latest presence of each member, by the member's key in hex. */
export type PresenceView = ReadonlyMap<string, NodePresence>

interface Entry extends NodePresence {
  readonly idHex: string
  readonly chars: string
}

export class PresenceStore {
  readonly #entries = new Map<string, Entry>()
  #view: SetView | null = null

  get all(): PresenceView {
    return this.#entries
  }

  /** Adds a member's record if it is the newest, verifying the signature last. */
  offer(evidence: Evidence, nowMs: number, verify: (record: Evidence) => boolean): OfferResult {
    const { body, signer: key, seq } = evidence
    const signedMs = evidence.tsS * SECOND
    if (body.tag !== 'presence') return ignored
    const [hex, id] = [toHex(key), evidenceId(evidence)]
    const idHex = toHex(id)
    const held = this.#entries.get(hex)
    if (held?.idHex === idHex) return { ...duplicate, id, ref }
    const isOutdated = held && (seq < held.seq || (seq === held.seq && idHex < held.idHex))
    if (isOutdated || signedMs < nowMs - retentionMs) return { ...ignored, id, ref }
    if (!verify(evidence)) return { ...rejected, id }
    const entry: Entry = {
      hex,
      key,
      state: body.presence.state,
      subject: toHex(evidence.subject),
      running: toHex(body.presence.running),
      seq,
      heardMs: Math.min(nowMs, signedMs + maxClockSkewMs),
      everyMs: Math.min(evidence.ttlS * SECOND, slowIntervalMs),
      leftMs: held?.state === 'left' ? held.heardMs : held?.leftMs,
      signedMs,
      idHex,
      chars: toChars(evidence.wire)
    }
    this.#entries.set(hex, entry)
    this.#view = null
    const isRoutine =
      held !== undefined &&
      nowMs < held.heardMs + 2 * held.everyMs &&
      (['state', 'subject', 'running', 'everyMs'] as const).every(
        (name) => held[name] === entry[name]
      )
    if (isRoutine) return { answer: 'accepted', id, spread: 'lazy', ref, isRoutine }
    this.retain((other) => other.signedMs >= nowMs - retentionMs)
    if (this.#entries.size > recordsMax) {
      const oldest = [...this.#entries.values()].reduce((a, b) => (b.signedMs < a.signedMs ? b : a))
      this.#entries.delete(oldest.hex)
    }
    if (!this.#entries.has(hex)) return { ...ignored, id, ref }
    return { answer: 'accepted', id, spread: entry.state === 'left' ? 'eager' : 'lazy', ref }
  }

  retain(keeps: (entry: Entry) => boolean): void {
    for (const entry of this.#entries.values()) if (!keeps(entry)) this.#entries.delete(entry.hex)
    this.#view = null
  }

  view(): SetView {
    return (this.#view ??= setView(ref, Array.from(this.#entries.values(), viewMember)))
  }
}
