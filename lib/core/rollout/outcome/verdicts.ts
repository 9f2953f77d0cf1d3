/**
 * Selects the verdicts (nodes' signed statements that a rollout completed or halted) that still count. One
 * member can halt a completed release only during the watch period. Its own date cannot prove that it was in
 * time, so its halt expires unless another member or the signers confirm it.
 */
import { toHex } from '../../base/bytes.ts'
import { cached } from '../../base/memoize.ts'
import type { PoolView } from '../../evidence/pool-view.ts'
import { checkpoint } from '../../evidence/reports/checkpoints.ts'
import type {
  FinalVerdicts,
  HaltVerdict,
  MajorityVerdict,
  Voter
} from '../../evidence/reports/verdict-set.ts'
import { inServiceOf } from '../../records/authority/release-extensions.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { analysisSettings } from '../plan/analysis-settings.ts'
import { expectedDuration } from '../plan/duration.ts'
import type { MembersInput } from '../state/members.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'

type Outcome = keyof FinalVerdicts

/**
 * How long a completed rollout can still halt. Nodes watch a release for an hour, and then need
 * time to confirm a regression, so the default is four hours.
 */
export function watchPeriodMs({ rollout: { policy } }: ReleaseFacts): number {
  const lastReportMs = policy.gate.checkpointsMs[checkpoint.watch] ?? Infinity
  return Math.max(lastReportMs, 4 * analysisSettings(policy).watchMs)
}

/** The signer of an expired halt counts with the completion that it had signed before, if any. */
export function finalVerdictsOf(input: MembersInput, facts: ReleaseFacts): FinalVerdicts {
  const finals = input.pool.finalVerdicts(facts.hex)
  const expired = expiredHalt(input, facts)
  if (expired === null) return finals
  return {
    completed: [...finals.completed, ...(expired.completion === null ? [] : [expired.completion])],
    halted: finals.halted.filter((halt) => halt !== expired)
  }
}

export function majorityVerdictOf(input: MembersInput, facts: ReleaseFacts): MajorityVerdict {
  return input.pool.verdicts(facts.hex, expiredHalt(input, facts)?.hex)
}

/** Whether a halt could have expired by verdicts that this machine has yet to receive. */
export function mayHaveExpired(input: MembersInput, facts: ReleaseFacts): boolean {
  const isOldEnough = input.nowMs >= facts.known.body.head.issuedMs + watchPeriodMs(facts)
  return isOldEnough && loneHalt(input, facts) !== null
}

export function isMember(pool: PoolView, { key }: Voter): boolean {
  return pool.memberOf(key) !== null
}

/** A member's halt that neither another member nor the signers have confirmed. */
function loneHalt(input: MembersInput, facts: ReleaseFacts): HaltVerdict | null {
  const { pool } = input
  const { halted } = pool.finalVerdicts(facts.hex)
  if (halted.length === 0) return null
  const [first = null, second] = halted.filter((voter) => isMember(pool, voter))
  return second === undefined && namedMs(input.trustState.releases, facts, 'halted') === Infinity
    ? first
    : null
}

function expiredHalt(input: MembersInput, facts: ReleaseFacts): HaltVerdict | null {
  const halt = loneHalt(input, facts)
  if (halt === null) return null
  const periodMs = watchPeriodMs(facts)
  const isLateByOwnDates = halt.signedMs >= (halt.completion?.signedMs ?? Infinity) + periodMs
  return isLateByOwnDates || input.nowMs >= completedMs(input, facts, halt) + periodMs ? halt : null
}

/**
 * When the rollout had completed according to others than the signer of `halt`, or else Infinity.
 * One false completion must not end a real halt, so it takes two members or the signers' record.
 */
function completedMs(
  input: MembersInput,
  facts: ReleaseFacts,
  { completion }: HaltVerdict
): number {
  const { pool, trustState } = input
  const { completed } = pool.finalVerdicts(facts.hex)
  const { nodes } = facts.rollout.stagePlan
  const own = completion === null ? 0 : 1
  const members = own + completed.filter((voter) => isMember(pool, voter)).length
  const { head, policy } = facts.known.body
  // Nobody can follow the halt of a fleet's only member, and its signers may have missed it. After a
  // revocation, the member that is left may not be the one that took part.
  const isOnlyMember =
    own >= nodes && trustState.revokes.every(({ body }) => body.head.issuedMs < head.issuedMs)
  const records = isOnlyMember ? [] : [trustState.releases, trustState.revokes]
  const recordedMs = Math.min(...records.map((list) => namedMs(list, facts, 'completed')))
  if (members < Math.min(2, nodes) && recordedMs === Infinity) return Infinity
  // Replacing the members must not renew the period. Their dates count after their revocation too,
  // and a new node, which never receives those, goes by the plan.
  const signedMs = Math.min(...completed.map((verdict) => verdict.signedMs))
  if (signedMs <= recordedMs) return Math.max(head.issuedMs, signedMs)
  const plannedMs = head.issuedMs + expectedDuration(policy).withoutTrafficMs
  return Math.max(head.issuedMs, Math.min(recordedMs, plannedMs))
}

/** When a statement first named this outcome, or Infinity. It may mean the run before a resume. */
function namedMs(statements: Statements, facts: ReleaseFacts, outcome: Outcome): number {
  if (facts.rollout.resume > 0) return Infinity
  return namedIn(statements)[outcome].get(facts.hex) ?? Infinity
}

type Statements = TrustState['releases'] | TrustState['revokes']
type NamedDates = Readonly<Record<Outcome, ReadonlyMap<string, number>>>

const named = new WeakMap<Statements, NamedDates>()

/** The releases whose outcome these statements name, by hex id, with the first date of that. */
export function namedIn(statements: Statements): NamedDates {
  return cached(named, statements, () => {
    const dates = { completed: new Map<string, number>(), halted: new Map<string, number>() }
    for (const { body } of statements) {
      for (const outcome of ['completed', 'halted'] as const) {
        for (const hex of inServiceOf(body)[outcome].map(toHex))
          dates[outcome].set(hex, Math.min(body.head.issuedMs, dates[outcome].get(hex) ?? Infinity))
      }
    }
    return dates
  })
}
