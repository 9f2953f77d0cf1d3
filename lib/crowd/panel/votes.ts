import { ballotOf } from '../../records/authority/assent.ts'
import type { Vote } from '../../records/evidence/evidence.ts'
import { equal } from '../../base/bytes.ts'
import type { Believed } from '../../trust/belief/believed.ts'
import type { Rollout } from '../rollouts.ts'
import { wordOf, type Voice } from './voices.ts'

/** One vote, with what its slot weighs. */
export interface VoteSaid extends Vote {
  readonly weight: number
  readonly operator: string
}

/** A vote on a release, counted by weight. */
export interface Votes {
  readonly yes: number
  readonly no: number
  readonly abstain: number
  /** All weight that may vote, as it was signed. */
  readonly of: number
  readonly voters: number
  /** Why they are against it: of the three smallest ranks that say so. */
  readonly reasons: readonly string[]
  /** Votes dated later count for nothing; unix ms. */
  readonly endMs: number
}

/** Slots whose vote is kept: those with the smallest ranks in the lottery of the release. */
export const votersMax = 4_096
/** How often a slot may speak on one release: each word goes to every node. */
export const votesPerSlotMax = 16
/** Where so many operators vote, none counts for more than a fifth of all weight (S60). */
const operatorsMin = 5
const reasonsMax = 3

/** All weight that may vote: as signed, else one for every node of the plan. */
export function weightOf({ policy }: Pick<Rollout, 'policy'>): number {
  const ballot = ballotOf(policy.ext)
  const { nodes, members } = policy.plan
  return typeof ballot === 'string' ? Math.max(nodes, members) : ballot.weight
}

/** The vote is open until then: signed dates alone, so that every node closes it alike. */
export function votesEndMs({ controls }: Believed, { id, known, resume, policy }: Rollout): number {
  const resumes = controls.filter(
    ({ body }) => body.action === 'resume' && body.resume === resume && equal(body.release, id)
  )
  const dates = [known.body.head.issuedMs, ...resumes.map(({ body }) => body.head.issuedMs)]
  return Math.max(...dates) + policy.others.votesWithinMs
}

/** Counts every slot once; of an operator above its cap the smallest ranks (docs/policy.md). */
export function countVotes(
  voices: readonly Voice<VoteSaid>[],
  { of, endMs }: { readonly of: number; readonly endMs: number }
): Votes {
  const said = voices.flatMap((voice) => wordOf(voice)?.said ?? [])
  const operators = new Set(said.map(({ operator }) => operator)).size
  const cap = operators < operatorsMin ? Infinity : Math.max(1, Math.floor(of / operatorsMin))
  const spent = new Map<string, number>()
  const weights = { '-1': 0, '0': 0, '1': 0 }
  for (const { choice, operator, weight } of said) {
    const used = spent.get(operator) ?? 0
    const counted = Math.min(weight, cap - used)
    spent.set(operator, used + counted)
    weights[`${choice}`] += counted
  }
  const reasons = said.filter(({ choice, reason }) => choice === -1 && reason !== '')
  return {
    yes: weights['1'],
    no: weights['-1'],
    abstain: weights['0'],
    of,
    voters: said.length,
    reasons: reasons.slice(0, reasonsMax).map(({ reason }) => reason),
    endMs
  }
}
