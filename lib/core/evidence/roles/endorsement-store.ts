import { equal, toHex } from '../../base/bytes.ts'
import { SECOND } from '../../base/units.ts'
import { endorserOf } from '../../records/authority/approval-extensions.ts'
import type { Evidence } from '../../records/evidence/types.ts'
import type { SetRef } from '../gossip-interface.ts'
import {
  toRoleRecord,
  detach,
  conflictProof,
  type RoleRecord,
  type RoleStore
} from './role-record.ts'
import type { RoleContext } from './role-context.ts'
import type { Endorsement } from './types.ts'

export interface EndorsementPayload {
  /** The first eight bytes of the release id; `hex` is the full id. */
  readonly subject: Uint8Array
  readonly hex: string
  readonly given: boolean
  /** Expiry in unix ms. `Infinity`: valid as long as its release. */
  readonly untilMs: number
}

type EndorsementRecord = RoleRecord<EndorsementPayload>

/**
 * Stores the highest-numbered record from the endorser named in each release's policy. If two
 * records share that number, neither counts.
 */
export class EndorsementStore implements RoleStore<EndorsementPayload> {
  #context: RoleContext
  readonly #byRelease = new Map<string, readonly EndorsementRecord[]>()

  constructor(context: RoleContext) {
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
      subject: detach(release.id.subarray(0, 8)),
      hex: toHex(release.id),
      given: body.endorse.given,
      untilMs: tsS * SECOND + ttlMs
    }
    return toRoleRecord(evidence, { payload, ttlMs, receivedMs: nowMs })
  }

  refOf({ payload }: EndorsementRecord): SetRef {
    return { type: 52, subject: payload.subject, a: 0, b: 0, c: 0 }
  }

  has({ payload, idHex }: EndorsementRecord): boolean {
    return this.#recordsFor(payload.hex).some((record) => record.idHex === idHex)
  }

  canStore(record: EndorsementRecord): boolean {
    return newest([...this.#recordsFor(record.payload.hex), record]).includes(record)
  }

  add(record: EndorsementRecord): 'fresh' {
    this.#byRelease.set(
      record.payload.hex,
      newest([...this.#recordsFor(record.payload.hex), record])
    )
    return 'fresh'
  }

  setContext(context: RoleContext): void {
    this.#context = context
    const releaseIds = new Set([...context.releases.values()].map(({ id }) => toHex(id)))
    for (const hex of this.#byRelease.keys()) if (!releaseIds.has(hex)) this.#byRelease.delete(hex)
  }

  advertised(nowMs: number): readonly EndorsementRecord[] {
    return this.persistent().filter(({ endMs }) => nowMs <= endMs)
  }

  persistent(): readonly EndorsementRecord[] {
    return [...this.#byRelease.values()].flat()
  }

  /** The endorsement status of a release at `nowMs`. */
  endorsement(hex: string, nowMs: number): Endorsement {
    const [record, other] = this.#recordsFor(hex)
    if (record === undefined) return { state: 'missing', untilMs: null }
    if (other !== undefined) return { state: 'contradicts', untilMs: null }
    const { given, untilMs } = record.payload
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
  return conflictProof(records.filter((record) => record.seq === seq))
}
