import { toHex, type Bytes } from '../../../core/base/bytes.ts'
import { isOtaError } from '../../../core/base/errors.ts'
import { decodeEvidence } from '../../../core/records/evidence/envelope.ts'
import type { SetRef } from '../../../core/records/frames/set-ref.ts'
import { evictOldest } from '../collections.ts'
import type { AuthoritySource } from '../context.ts'

const beaconType = 51
/** Digests are remembered because a beacon repeats its digest every ten minutes. */
const maxSeenDigests = 64

/**
 * Detects beacons with an authority digest that this node has never had, reporting each digest
 * once. Callers decide whether to wait or keep searching for the statements (S39, S40).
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
