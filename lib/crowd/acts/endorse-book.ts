import { equal, toHex } from '../../base/bytes.ts'
import { SECOND } from '../../base/units.ts'
import { endorserOf } from '../../records/authority/assent.ts'
import type { Evidence } from '../../records/evidence/evidence.ts'
import type { SetRef } from '../ports.ts'
import { actOf, own, proofOf, type Act, type Book } from './act.ts'
import type { Ground } from './ground.ts'
import type { Endorsement } from './types.ts'

export interface EndorseSaid {
  /** The first eight bytes of the release id; `hex` is the full id. */
  readonly subject: Uint8Array
  readonly hex: string
  readonly given: boolean
  /** Expiry in unix ms. `Infinity`: valid as long as its release. */
  readonly untilMs: number
}

type EndorsementRecord = Act<EndorseSaid>

/**
 * Stores the highest-numbered record from the endorser named in each release's policy. If two
 * records share that number, neither counts.
 */
export class EndorseBook implements Book<EndorseSaid> {
  #context: Ground
  readonly #byRelease = new Map<string, readonly EndorsementRecord[]>()

  constructor(context: Ground) {
    this.#context = context
  }

  read(evidence: Evidence, nowMs: number): EndorsementRecord | null {
    const { body, signer, subject, ttlS, tsS } = evidence
    const release = this.#context.releases.get(toHex(subject))
    if (body.tag !== 'endorse' || release === undefined) return null
    const endorser = endorserOf(release.body.policy.ext)
    if (typeof endorser === 'string' || !equal(endorser.key, signer)) return null
    if (!equal(body.endorse.release, release.id)) return null
    const ttlMs = ttlS === 0 ? Infinity : ttlS * SECOND
    const payload = {
      subject: own(release.id.subarray(0, 8)),
      hex: toHex(release.id),
      given: body.endorse.given,
      untilMs: tsS * SECOND + ttlMs
    }
    return actOf(evidence, { said: payload, ttlMs, receivedMs: nowMs })
  }

  refOf({ said: payload }: EndorsementRecord): SetRef {
    return { type: 52, subject: payload.subject, a: 0, b: 0, c: 0 }
  }

  holds({ said: payload, idHex }: EndorsementRecord): boolean {
    return this.#recordsFor(payload.hex).some((record) => record.idHex === idHex)
  }

  hasRoom(record: EndorsementRecord): boolean {
    return newest([...this.#recordsFor(record.said.hex), record]).includes(record)
  }

  add(record: EndorsementRecord): 'news' {
    this.#byRelease.set(record.said.hex, newest([...this.#recordsFor(record.said.hex), record]))
    return 'news'
  }

  setGround(context: Ground): void {
    this.#context = context
    const releaseIds = new Set([...context.releases.values()].map(({ id }) => toHex(id)))
    for (const hex of this.#byRelease.keys()) if (!releaseIds.has(hex)) this.#byRelease.delete(hex)
  }

  told(nowMs: number): readonly EndorsementRecord[] {
    return this.kept().filter(({ endMs }) => nowMs <= endMs)
  }

  kept(): readonly EndorsementRecord[] {
    return [...this.#byRelease.values()].flat()
  }

  /** The endorsement status of a release at `nowMs`. */
  endorsement(hex: string, nowMs: number): Endorsement {
    const [record, other] = this.#recordsFor(hex)
    if (record === undefined) return { state: 'missing', untilMs: null }
    if (other !== undefined) return { state: 'contradicts', untilMs: null }
    const { given, untilMs } = record.said
    const until = untilMs === Infinity ? null : untilMs
    if (!given) return { state: 'taken-back', untilMs: null }
    return { state: nowMs < untilMs ? 'given' : 'over', untilMs: until }
  }

  #recordsFor(hex: string): readonly EndorsementRecord[] {
    return this.#byRelease.get(hex) ?? []
  }
}

function newest(records: readonly EndorsementRecord[]): readonly EndorsementRecord[] {
  const seq = Math.max(...records.map((record) => record.seq))
  return proofOf(records.filter((record) => record.seq === seq))
}
