import { equal, toHex } from '../../base/bytes.ts'
import { SECOND } from '../../base/units.ts'
import { endorserOf } from '../../records/authority/assent.ts'
import type { Evidence } from '../../records/evidence/evidence.ts'
import type { SetRef } from '../ports.ts'
import { actOf, own, proofOf, type Act, type Book } from './act.ts'
import type { Ground } from './ground.ts'
import type { Endorsement } from './types.ts'

export interface EndorseSaid {
  /** First eight bytes of the release id, and all of it in hex. */
  readonly subject: Uint8Array
  readonly hex: string
  readonly given: boolean
  /** It counts until then, in unix ms; `Infinity`: as long as its release. */
  readonly untilMs: number
}

type EndorseAct = Act<EndorseSaid>

/**
 * What the one key says that the policy of a release names: its statement of the highest number.
 * Two of one number contradict each other, and it has said nothing.
 */
export class EndorseBook implements Book<EndorseSaid> {
  #ground: Ground
  readonly #said = new Map<string, readonly EndorseAct[]>()

  constructor(ground: Ground) {
    this.#ground = ground
  }

  read(evidence: Evidence, nowMs: number): EndorseAct | null {
    const { body, signer, subject, ttlS, tsS } = evidence
    const known = this.#ground.releases.get(toHex(subject))
    if (body.tag !== 'endorse' || known === undefined) return null
    const endorser = endorserOf(known.body.policy.ext)
    if (typeof endorser === 'string' || !equal(endorser.key, signer)) return null
    if (!equal(body.endorse.release, known.id)) return null
    const ttlMs = ttlS === 0 ? Infinity : ttlS * SECOND
    const said = {
      subject: own(known.id.subarray(0, 8)),
      hex: toHex(known.id),
      given: body.endorse.given,
      untilMs: tsS * SECOND + ttlMs
    }
    return actOf(evidence, { said, ttlMs, receivedMs: nowMs })
  }

  refOf({ said }: EndorseAct): SetRef {
    return { type: 52, subject: said.subject, a: 0, b: 0, c: 0 }
  }

  holds({ said, idHex }: EndorseAct): boolean {
    return this.#saidOf(said.hex).some((act) => act.idHex === idHex)
  }

  hasRoom(act: EndorseAct): boolean {
    return newest([...this.#saidOf(act.said.hex), act]).includes(act)
  }

  add(act: EndorseAct): 'news' {
    this.#said.set(act.said.hex, newest([...this.#saidOf(act.said.hex), act]))
    return 'news'
  }

  setGround(ground: Ground): void {
    this.#ground = ground
    const held = new Set([...ground.releases.values()].map(({ id }) => toHex(id)))
    for (const hex of this.#said.keys()) if (!held.has(hex)) this.#said.delete(hex)
  }

  told(nowMs: number): readonly EndorseAct[] {
    return this.kept().filter(({ endMs }) => nowMs <= endMs)
  }

  kept(): readonly EndorseAct[] {
    return [...this.#said.values()].flat()
  }

  /** How the one who must endorse a release stands to it now. */
  endorsement(hex: string, nowMs: number): Endorsement {
    const [act, other] = this.#saidOf(hex)
    if (act === undefined) return { state: 'missing', untilMs: null }
    if (other !== undefined) return { state: 'contradicts', untilMs: null }
    const { given, untilMs } = act.said
    const until = untilMs === Infinity ? null : untilMs
    if (!given) return { state: 'taken-back', untilMs: null }
    return { state: nowMs < untilMs ? 'given' : 'over', untilMs: until }
  }

  #saidOf(hex: string): readonly EndorseAct[] {
    return this.#said.get(hex) ?? []
  }
}

function newest(acts: readonly EndorseAct[]): readonly EndorseAct[] {
  const seq = Math.max(...acts.map((act) => act.seq))
  return proofOf(acts.filter((act) => act.seq === seq))
}
