import { concat, equal, type Bytes } from '../base/bytes.ts'
import { orNull } from '../base/errors.ts'
import type { Disk } from '../base/ports.ts'
import { decodeEvidence } from '../records/evidence/envelope.ts'
import type { Evidence, EvidenceDraft } from '../records/evidence/types.ts'
import type { KeyPair } from '../trust/keys.ts'
import { signEvidence } from '../trust/sign.ts'

/**
 * A log of the evidence this node has signed, each record prefixed with a two-byte length. After a
 * crash the same bytes are sent again instead of being re-signed: two different records with one
 * sequence number are equivocation and would disqualify the node's evidence.
 */
export class OwnEvidenceLog {
  readonly #disk: Disk
  readonly #path: string
  readonly #network: Bytes
  readonly #pair: KeyPair
  readonly #byKey = new Map<string, Evidence>()
  #lastWriteFailed = false

  private constructor(disk: Disk, path: string, network: Bytes, pair: KeyPair) {
    this.#disk = disk
    this.#path = path
    this.#network = network
    this.#pair = pair
  }

  /** Loads the log, truncating a partial last record left by a power failure. */
  static async open(
    disk: Disk,
    path: string,
    identity: { readonly network: Bytes; readonly pair: KeyPair }
  ): Promise<OwnEvidenceLog> {
    const log = new OwnEvidenceLog(disk, path, identity.network, identity.pair)
    const bytes = await disk.read(path)
    if (bytes !== null) await log.#load(bytes)
    return log
  }

  /** All records, for republishing after a restart. */
  all(): readonly Evidence[] {
    return [...this.#byKey.values()]
  }

  /**
   * Signs and durably stores the drafts not signed before. Returns the record for every draft, old
   * or new. `tsS` is unix time in seconds.
   */
  async signOnce(drafts: readonly EvidenceDraft[], tsS: number): Promise<readonly Evidence[]> {
    const records: Evidence[] = []
    const added = new Map<string, Evidence>()
    for (const draft of drafts) {
      const key = draftKey(draft)
      const existing = this.#byKey.get(key) ?? added.get(key)
      const evidence = existing ?? signEvidence(this.#network, this.#pair, draft, tsS)
      if (existing === undefined) added.set(key, evidence)
      records.push(evidence)
    }
    if (added.size === 0) return records
    await this.#append([...added.values()])
    // Cache only after the write: an unwritten record would be re-signed with a new timestamp.
    for (const [key, evidence] of added) this.#byKey.set(key, evidence)
    return records
  }

  /** Drops the records that are no longer needed and, if there were any, rewrites the file. */
  async prune(isNeeded: (evidence: Evidence) => boolean): Promise<void> {
    const before = this.#byKey.size
    for (const [key, evidence] of this.#byKey) if (!isNeeded(evidence)) this.#byKey.delete(key)
    if (this.#byKey.size === before) return
    await this.#disk.writeDurable(this.#path, concat(this.all().map(frameRecord)))
  }

  /** A failed append may leave a partial record that would hide later ones, so rewrite the file. */
  async #append(records: readonly Evidence[]): Promise<void> {
    const mustRewrite = this.#lastWriteFailed
    const bytes = concat((mustRewrite ? [...this.all(), ...records] : records).map(frameRecord))
    this.#lastWriteFailed = true
    if (mustRewrite) await this.#disk.writeDurable(this.#path, bytes)
    else await this.#disk.append(this.#path, bytes)
    this.#lastWriteFailed = false
  }

  async #load(bytes: Bytes): Promise<void> {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    let offset = 0
    while (offset + 2 <= bytes.byteLength) {
      const end = offset + 2 + view.getUint16(offset, true)
      if (end > bytes.byteLength) break
      const wire = bytes.subarray(offset + 2, end)
      const evidence = orNull(() => decodeEvidence(wire, this.#network))
      if (evidence === null) break
      // Records of an earlier key must not stand in for those of the current one.
      if (equal(evidence.signer, this.#pair.key)) this.#byKey.set(draftKey(evidence), evidence)
      offset = end
    }
    if (offset < bytes.byteLength) await this.#disk.truncate(this.#path, offset)
  }
}

/** Identifies a draft: a node may sign only one record for it. A stage can have one verdict of each kind. */
export function draftKey({ subject, stage, interval, seq, body }: EvidenceDraft): string {
  const kind = body.tag === 'verdict' ? body.verdict.word : body.tag
  return [kind, subject.join('.'), stage, interval, seq].join(' ')
}

function frameRecord({ wire }: Evidence): Bytes {
  return concat([Uint8Array.of(wire.byteLength & 0xff, wire.byteLength >> 8), wire])
}
