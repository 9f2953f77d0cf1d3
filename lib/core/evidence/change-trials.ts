/**
 * Stores the servers' signed reports on whether a change of the app's environment variables works. Servers
 * try a change in an order given by a hash of the change and their key; only the first ones' reports are
 * kept.
 */

import { toBigInt, toHex, type Bytes } from '../base/bytes.ts'
import { SECOND } from '../base/units.ts'
import { EVIDENCE, type Evidence, type Trial } from '../records/evidence/types.ts'
import type { SetRef } from '../records/frames/set-ref.ts'
import { hash } from '../trust/hash.ts'
import type { TrustState } from '../trust/state/trust-state.ts'
import { allChanges, changeRef } from '../trust/state/variable-changes.ts'
import type { Candidate, SetView } from './gossip-interface.ts'
import { RankedRecords, soleRecord } from './preflight/ranked-records.ts'

/** The most servers whose reports are kept for one change. */
const reportersMax = 16

export interface TrialReport extends Trial {
  readonly key: Bytes
  readonly seq: number
  readonly signedMs: number
  readonly wire: Bytes
}

interface Entry {
  readonly ref: SetRef
  readonly records: RankedRecords<TrialReport>
}

/** A server's place in the order in which servers try a change. Lower comes first. */
export function trialRank(change: { readonly id: Bytes }, nodeKey: Bytes): bigint {
  return toBigInt(hash([change.id.subarray(0, 16), nodeKey]).subarray(0, 8))
}

function emptyEntry({ id }: { readonly id: Bytes }): Entry {
  return {
    ref: { type: EVIDENCE.trial, subject: id.slice(0, 8), a: 0, b: 0, c: 0 },
    records: new RankedRecords(reportersMax)
  }
}

export class ChangeTrials {
  #entries = new Map<string, Entry>()

  constructor(trustState: TrustState) {
    this.setTrustState(trustState)
  }

  setTrustState(trustState: TrustState): void {
    this.#entries = new Map(
      allChanges(trustState).map((known) => {
        const ref = changeRef(known)
        return [ref, this.#entries.get(ref) ?? emptyEntry(known)]
      })
    )
  }

  /** Null if the change is unknown, or the signer is not among its reporters. */
  read(evidence: Evidence, hex: string): Candidate | null {
    const { subject, signer: key, seq, body, wire, tsS } = evidence
    const entry = this.#entries.get(toHex(subject))
    const rank = trialRank({ id: subject }, key)
    if (body.tag !== 'trial' || entry?.records.canStore({ hex, rank, seq }) !== true) return null
    const payload = { ...body.trial, key, seq, wire, signedMs: tsS * SECOND }
    return {
      ref: entry.ref,
      spread: 'eager',
      has: (idHex) => entry.records.has(hex, idHex),
      add: (id) => entry.records.add(evidence, { id, rank, payload })
    }
  }

  /** The latest report of each reporter, in their order. */
  reports(change: { readonly id: Bytes }): readonly TrialReport[] {
    return reportsOf(this.#entries.get(changeRef(change)))
  }

  /** Whether a report of this server would be kept. */
  hasRoomFor(change: { readonly id: Bytes }, nodeKey: Bytes): boolean {
    const place = { hex: toHex(nodeKey), rank: trialRank(change, nodeKey), seq: Infinity }
    return this.#entries.get(changeRef(change))?.records.canStore(place) ?? false
  }

  /** The reports that decide something, which must outlast the servers that signed them. */
  results(): readonly TrialReport[] {
    return [...this.#entries.values()]
      .flatMap(reportsOf)
      .filter(({ result }) => result === 'passed' || result === 'failed')
  }

  retain(isMember: (signer: { readonly hex: string; readonly key: Bytes }) => boolean): void {
    for (const { records } of this.#entries.values()) records.retain(isMember)
  }

  views(): readonly SetView[] {
    return [...this.#entries.values()].map(({ ref, records }) => records.view(ref))
  }
}

function reportsOf(entry: Entry | undefined): readonly TrialReport[] {
  return entry?.records.all.flatMap((signer) => soleRecord(signer)?.payload ?? []) ?? []
}
