/**
 * The rules for a symptom that several members (invited nodes) have; the first matching row decides. One
 * member rolls back to test the old version, and one installs the release again (the second attempt). So an
 * outage restarts only one node, and a bad release is tried again on only one.
 */
import type { FaultRow } from './blame.ts'

/** `lib/core/rollout/analysis/turns.ts` computes them. */
export interface TurnFacts {
  /** `test`: to roll back and test the old version. `attempt`: to try the release again, since that version works. */
  readonly wants: 'test' | 'attempt'
  /**
   * The furthest that another member has come with the release. `passed` and `failed`: at its second attempt,
   * which is under way in `retrying`. `works` and `outage`: the result of its test. `ahead` and `behind`: it has the same
   * wish as this node or may soon have, and comes before or after it. Members that are silent for two minutes do not count.
   */
  readonly others:
    | 'passed'
    | 'failed'
    | 'retrying'
    | 'works'
    | 'outage'
    | 'testing'
    | 'ahead'
    | 'behind'
    | 'none'
  /** The node has waited for a window, so the others know its wish. */
  readonly hasAnnounced: boolean
  /** Anyone can claim to be a member, so the node takes no result from another. */
  readonly isOpenNetwork: boolean
  /** The node has waited longer than members that tell the truth should need. */
  readonly isOverdue: boolean
}

export type TurnRow = FaultRow<TurnFacts, 'test-previous' | 'retry' | 'roll-back' | 'wait'>

/** The only wait for a test in which no other member comes first. */
export const choosingRow = 'chooses-tester'

export const turnRows: readonly TurnRow[] = [
  {
    name: 'old-version-works-elsewhere',
    when: { wants: 'test', others: ['failed', 'retrying', 'works'], isOpenNetwork: false },
    action: 'test-previous',
    explanation:
      'The previous version works on another member, and this node still fails, so it rolls back too.'
  },
  {
    name: 'outage-elsewhere',
    when: { wants: 'test', others: 'outage', isOpenNetwork: false },
    action: 'wait',
    fault: 'outage',
    explanation:
      'The previous version fails too on the member that tests it, so this node assumes an outage and leaves its app alone.'
  },
  {
    name: 'awaits-tester',
    when: { wants: 'test', others: ['testing', 'ahead'], isOverdue: false },
    action: 'wait',
    explanation:
      'Another member has the same failure and tests the previous version first, so this node waits for the result.'
  },
  {
    name: choosingRow,
    when: { wants: 'test', others: 'behind', hasAnnounced: false },
    action: 'wait',
    explanation:
      'Other members may have the same failure, so the node waits a moment to agree on one that tests the previous version.'
  },
  {
    name: 'tester',
    when: { wants: 'test' },
    action: 'test-previous',
    explanation: 'It is the turn of this node to test the previous version, so it rolls back.'
  },
  // The node has itself seen the symptom end with its rollback.
  {
    name: 'second-attempt-failed-elsewhere',
    when: { wants: 'attempt', others: 'failed', isOpenNetwork: false },
    action: 'roll-back',
    fault: 'release',
    explanation:
      'The release measured worse here and the previous version did not, and it has failed its second attempt on another member, so it is blamed.'
  },
  {
    name: 'awaits-second-attempt',
    when: { wants: 'attempt', others: ['failed', 'retrying', 'ahead'], isOverdue: false },
    action: 'wait',
    explanation:
      'Another member makes the second attempt, so this node stays on the previous version until that has a result.'
  },
  {
    name: 'chooses-second-attempt',
    when: { wants: 'attempt', others: 'behind', hasAnnounced: false },
    action: 'wait',
    explanation:
      'Other members have rolled back too, so the node waits a moment to agree on one that makes the second attempt.'
  },
  {
    name: 'own-second-attempt',
    when: {},
    action: 'retry',
    explanation:
      'The release has passed its second attempt on another member, or no other member makes one, so this node tries it again.'
  }
]
