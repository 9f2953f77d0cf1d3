/**
 * The last check before a rollout counts as completed: there must be proof, usually a member's report that it
 * has passed the release. It applies whatever the plan, a command or another source of outcomes says. `Proof`
 * lists the accepted kinds.
 */
import { equal } from '../../base/bytes.ts'
import { reportSeq } from '../../evidence/reports/checkpoints.ts'
import type { DecideInput } from '../state/input.ts'
import type { Run } from '../state/memory.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'
import * as source from './sources.ts'
import type { Knowledge, Source } from './sources.ts'
import { countResults } from '../../grounds/tally.ts'

export type Proof =
  /** A member has passed the release, by its report. */
  | 'successes'
  /** The channel has no earlier release to compare it with. */
  | 'first-release'
  /** The same, for a follower that has moved to a channel without members. */
  | 'no-members'
  /** The members have signed that the rollout has completed. */
  | 'verdicts'
  /** The same, for a node that has only a mirror, which carries no reports. */
  | 'mirror'
  /** A later signed statement names the release as in service. */
  | 'named'
  /** This node took it as its first install, and no member has replaced a version with it. */
  | 'first-installs'
  /** No verdict binds an open network, so a week without a blocking failure stands in for one. */
  | 'open-week'

const verdictSources = [
  source.majority,
  source.remainingMembers,
  source.formerMembers,
  source.openMajority,
  source.openUnanimity
]

/** Returns what proves the release, or null. No command is proof, and neither is running it. */
export function findProof(input: Knowledge, facts: ReleaseFacts): Proof | null {
  const says = (one: Source): boolean => one(input, facts) === 'completed'
  const { passed } = countResults(input.pool.reporters(facts.hex))
  if (passed.length > 0 || hasOwnPass(input, facts)) return 'successes'
  if (facts.first) return source.hasMovedAlone(input, facts) ? 'no-members' : 'first-release'
  if (verdictSources.some(says))
    return input.self?.hasMirror === true && input.network?.peers === 0 ? 'mirror' : 'verdicts'
  if (says(source.laterReleases) || says(source.laterReleasesAndRevocations)) return 'named'
  if (says(source.age)) return 'open-week'
  return isFirstInstall(input, facts) ? 'first-installs' : null
}

/** The only way in which a run becomes complete. Without proof, it returns the run as it is. */
export function completeRun(
  { input, facts }: { readonly input: DecideInput; readonly facts: ReleaseFacts },
  run: Run
): Run {
  return findProof(input, facts) === null ? run : { ...run, phase: 'completed' }
}

/** A member that the draw has not made a reporter has only its verdict to show its success. */
function hasOwnPass({ memory }: Knowledge, { hex }: ReleaseFacts): boolean {
  const own = memory?.runs[hex]?.enrolments.find(({ isOutOfTurn }) => isOutOfTurn)
  if (own === undefined || own.isFinished) return false
  return own.mark === 'measured' || (own.mark === undefined && own.seq >= reportSeq.success)
}

/** A member that has replaced a version enrols, at the latest when no other is left to take a turn. */
function isFirstInstall({ node }: Knowledge, { id }: ReleaseFacts): boolean {
  return !!node?.running && equal(node.running, id) && node.previous === null
}
