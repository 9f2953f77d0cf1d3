import { toHex, type Bytes } from '../../base/bytes.ts'
import { SECOND } from '../../base/units.ts'
import type { Evidence } from '../../records/evidence/evidence.ts'
import type { Believed } from '../../trust/belief/believed.ts'
import { armOf, whoOf } from '../bands.ts'
import { placeOf, verdictRank, type U64 } from '../draws.ts'
import type { SetRef, SetView } from '../ports.ts'
import { lagIn, type Rollout } from '../rollouts.ts'
import type { Load } from '../sets/load.ts'
import type { PoolSeat } from '../sets/seats.ts'
import { lacksShadow, readShadows, shadowsMax, type ShadowSaid, type Shadows } from './shadows.ts'
import { Voices, type Voice } from './voices.ts'
import {
  countVotes,
  votersMax,
  votesEndMs,
  votesPerSlotMax,
  weightOf,
  type Votes,
  type VoteSaid
} from './votes.ts'

/** A word that may be taken in once its signature holds. */
export interface Heard {
  readonly ref: SetRef
  readonly holds: (idHex: string) => boolean
  readonly add: (id: Bytes) => boolean
}

/** What is said of one release before any node cuts over: shadows, and votes of operators. */
export class Panel {
  rollout: Rollout
  readonly #shadows = new Voices<ShadowSaid>(shadowsMax)
  readonly #votes = new Voices<VoteSaid>(votersMax)
  #isShut = false
  #terms = { of: 1, endMs: 0 }
  #counted: { readonly version: number; readonly votes: Votes } | null = null
  #read: { readonly version: number; readonly shadows: Shadows } | null = null

  constructor(rollout: Rollout) {
    this.rollout = rollout
  }

  /** Belief has changed: a second resume of one number may leave more time to vote. */
  setRollout(believed: Believed, rollout: Rollout): void {
    this.rollout = rollout
    this.#terms = { of: weightOf(rollout), endMs: votesEndMs(believed, rollout) }
    this.#counted = null
  }

  /** Null: it counts for nothing, whoever signed it. */
  read(evidence: Evidence, seat: PoolSeat): Heard | null {
    const { body } = evidence
    if (this.#isShut || this.rollout.excluded.has(toHex(evidence.signer))) return null
    if (body.tag === 'vote') return this.#readVote(evidence, seat)
    return body.tag === 'outcome' ? this.#readShadow(evidence, seat) : null
  }

  shadows(): Shadows {
    const { version } = this.#shadows
    if (this.#read?.version !== version) {
      const shadows = readShadows(this.#shadows.all, this.rollout.policy.others.first)
      this.#read = { version, shadows }
    }
    return this.#read.shadows
  }

  lacksShadow(rank: U64): boolean {
    return lacksShadow(this.#shadows.all, { rank, first: this.rollout.policy.others.first })
  }

  votes(): Votes {
    const { version } = this.#votes
    if (this.#counted?.version !== version) {
      this.#counted = { version, votes: countVotes(this.#votes.all, this.#terms) }
    }
    return this.#counted.votes
  }

  /** All that was said here. Once it had to go none of it comes back. */
  load(): Load {
    const drop = (): void => {
      this.#isShut = true
      this.#shadows.clear()
      this.#votes.clear()
    }
    return { bytes: this.#shadows.bytes + this.#votes.bytes, drop }
  }

  keep(isSeated: (voice: Pick<Voice<unknown>, 'hex' | 'key'>) => boolean): void {
    this.#shadows.keep(isSeated)
    this.#votes.keep(isSeated)
  }

  views(): readonly SetView[] {
    return [this.#shadows.view(this.#refOf('shadow')), this.#votes.view(this.#refOf('vote'))]
  }

  /** A node of the first stage, by its hash: nobody else's shadow is looked at (S58). */
  #readShadow(evidence: Evidence, seat: PoolSeat): Heard | null {
    const { body, signer } = evidence
    const { lottery, bands, reportersBeforeMs } = this.rollout
    if (body.tag !== 'outcome' || seat.issuedMs >= reportersBeforeMs) return null
    const { result, cause, stratum } = body.outcome
    const rank = placeOf(lottery.seed, signer)
    const place = { u: rank, who: whoOf(stratum), lag: lagIn(this.rollout, seat) }
    if (armOf(bands, 1, place) !== 'treated') return null
    const said = { result, cause, operator: seat.operator }
    return heardBy(this.#shadows, evidence, { ref: this.#refOf('shadow'), rank, said })
  }

  /** By a slot with the right to vote that is older than the release, and in time. */
  #readVote(evidence: Evidence, seat: PoolSeat): Heard | null {
    const { body, signer, seq, tsS } = evidence
    const { lottery, votersBeforeMs, policy } = this.rollout
    if (body.tag !== 'vote' || policy.others.votesNeedPpm === 0) return null
    if (seat.mayVote !== true || seat.issuedMs >= votersBeforeMs) return null
    if (seq < 1 || seq > votesPerSlotMax || tsS * SECOND > this.#terms.endMs) return null
    const { weight = 1, operator } = seat
    const { choice, reason } = body.vote
    const rank = verdictRank(lottery, signer)
    const said = { choice, reason, weight, operator }
    return heardBy(this.#votes, evidence, { ref: this.#refOf('vote'), rank, said })
  }

  #refOf(what: 'shadow' | 'vote'): SetRef {
    const { id, resume } = this.rollout
    const place = what === 'shadow' ? { type: 32, b: 1 } : { type: 49, b: 0 }
    return { ...place, subject: id.slice(0, 8), a: resume, c: 0 }
  }
}

function heardBy<T>(
  voices: Voices<T>,
  evidence: Evidence,
  it: { readonly ref: SetRef; readonly rank: U64; readonly said: T }
): Heard | null {
  const hex = toHex(evidence.signer)
  const { ref, rank, said } = it
  if (!voices.hasRoom({ hex, rank, seq: evidence.seq })) return null
  return {
    ref,
    holds: (idHex) => voices.holds(hex, idHex),
    add: (id) => voices.add(evidence, { id, rank, said })
  }
}
