/**
 * Answers "how did this rollout end?". `sources` lists everything that a machine believes, in order of
 * precedence, and who believes it. The first source with an answer wins. A verdict is a node's signed
 * statement of the outcome, and a run is this node's own evaluation of the reports.
 */
import { cached } from '../../base/memoize.ts'
import type { DecideInput } from '../state/input.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'
import { findProof } from './proof.ts'
import {
  abortOrSuccessor,
  age,
  census,
  firstRelease,
  formerMembers,
  haltByOneMember,
  intermittentReports,
  laterReleases,
  laterReleasesAndRevocations,
  majority,
  openMajority,
  openUnanimity,
  ownRun,
  remainingMembers,
  type FleetKnowledge,
  type Knowledge,
  type Outcome,
  type RolloutStatus,
  type Source
} from './sources.ts'

export type { FleetKnowledge, Outcome }

/** The more a wrong answer would cost, the fewer sources a question accepts. */
type Question =
  /** Which rollout does this node follow, and which releases may it install now? */
  | 'status'
  /** What did the members decide? A node may adopt that, and `--wait` reports it. */
  | 'verdict'
  /** What did the release's signers know? A node adopts that if the members left no verdict. */
  | 'record'
  /** What is known to an empty node or a publisher, who lose nothing by believing it? */
  | 'known'
  /** Was the release in service? */
  | 'service'
  /** Is a node on an older release behind? */
  | 'behind'
  /** Which release may the signers of an open network name as in service? Nodes act on that. */
  | 'name'

const sources: readonly (readonly [Source, ...Question[]])[] = [
  [abortOrSuccessor, 'status'],
  [ownRun, 'status'],
  [firstRelease, 'status'],
  [intermittentReports, 'status', 'verdict', 'known', 'service', 'behind', 'name'],
  [haltByOneMember, 'verdict', 'known', 'service'],
  [majority, 'status', 'verdict', 'known', 'service', 'behind'],
  [remainingMembers, 'verdict', 'known', 'service'],
  [formerMembers, 'known', 'service'],
  [laterReleasesAndRevocations, 'known', 'service'],
  [laterReleases, 'record', 'name'],
  [openMajority, 'known', 'service'],
  [openUnanimity, 'name'],
  [census, 'service'],
  [age, 'status', 'behind']
]

const sourcesByQuestion = new Map<Question, readonly Source[]>()

function ask(question: Question, input: Knowledge, facts: ReleaseFacts): RolloutStatus | null {
  const accepted = cached(sourcesByQuestion, question, () =>
    sources.filter((row) => row.includes(question)).map(([source]) => source)
  )
  for (const source of accepted) {
    const answer = source(input, facts)
    // The node's own run was checked for proof when it completed.
    const needsProof = answer === 'completed' && source !== ownRun
    if (answer !== null && (!needsProof || findProof(input, facts) !== null)) return answer
  }
  return null
}

export function rolloutStatus(input: DecideInput, facts: ReleaseFacts): RolloutStatus {
  return ask('status', input, facts) ?? 'new'
}

/** A successor ends a rollout, but does not lift the halt that this node has seen. */
export function isHalted(input: DecideInput, facts: ReleaseFacts): boolean {
  return (ownRun(input, facts) ?? rolloutStatus(input, facts)) === 'halted'
}

/** Whether the members' verdicts or a later release say that the rollout was halted. */
export function wasHaltedByFleet(input: FleetKnowledge, facts: ReleaseFacts): boolean {
  return ask('verdict', input, facts) === 'halted' || ask('record', input, facts) === 'halted'
}

/** Null if no source that the question accepts knows how the rollout ended. */
export function outcomeOf(
  question: Exclude<Question, 'status'>,
  input: FleetKnowledge,
  facts: ReleaseFacts
): Outcome | null {
  const answer = ask(question, input, facts)
  return answer === 'completed' || answer === 'halted' ? answer : null
}
