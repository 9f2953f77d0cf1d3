import { equal, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { SECOND } from '../../base/units.ts'
import { endorserOf, type Endorser } from '../../records/authority/assent.ts'
import { encodeEvidence, sealEvidence } from '../../records/evidence/envelope.ts'
import type { Evidence } from '../../records/evidence/evidence.ts'
import type { KnownRelease } from '../../trust/belief/known.ts'
import { toShortName } from '../../trust/names.ts'
import { verifyEvidence } from '../../trust/sign.ts'

export interface EndorseWish {
  /** False: takes back what was said before. */
  readonly given: boolean
  /** How long it counts, in ms from now; null: as long as the release. */
  readonly forMs: number | null
}

/** Who must endorse a release; `NOTHING_TO_DO` where it names nobody. */
export function endorserFor({ id, body }: KnownRelease): Endorser {
  const endorser = endorserOf(body.policy.ext)
  if (typeof endorser !== 'string') return endorser
  throw new OtaError('NOTHING_TO_DO', `release ${toShortName(id)} asks for no endorsement`, {
    hint: 'its policy names who must endorse it: see ota-publish show'
  })
}

/**
 * An endorsement signed by whoever `sign` asks. Its number is the time in seconds, so that who
 * signs elsewhere need remember nothing. `BAD_SIGNATURE` when it is not of the key that is named.
 */
export async function signEndorse(
  network: Bytes,
  release: KnownRelease,
  wish: EndorseWish,
  by: { readonly sign: (message: Bytes) => Promise<Bytes>; readonly nowMs: number }
): Promise<Evidence> {
  const endorser = endorserFor(release)
  const tsS = Math.floor(by.nowMs / SECOND)
  const ttlS = wish.forMs === null ? 0 : Math.floor(wish.forMs / SECOND)
  if (wish.forMs !== null && ttlS < 1) {
    throw new OtaError('USAGE', 'the endorsement would be over before anybody hears it')
  }
  const endorse = { release: release.id, given: wish.given }
  const unsigned = encodeEvidence(network, endorser.key, tsS, {
    subject: release.id.slice(0, 16),
    stage: 0,
    interval: 0,
    seq: tsS,
    ttlS,
    body: { tag: 'endorse', endorse }
  })
  const evidence = sealEvidence(unsigned, await by.sign(unsigned.canonical))
  if (verifyEvidence(evidence)) return evidence
  const who = `"${endorser.name}" (${toShortName(endorser.key)})`
  throw new OtaError('BAD_SIGNATURE', `that signature is not of ${who}, whom the release names`, {
    hint: 'the program must sign exactly the bytes of its stdin with that Ed25519 key'
  })
}

/** Whether a key here is the one that the release names. */
export function isEndorser(release: KnownRelease, key: Bytes): boolean {
  return equal(endorserFor(release).key, key)
}
