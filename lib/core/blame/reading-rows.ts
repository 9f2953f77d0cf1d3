/** The part of the table of blame for a declared reading that is clearly worse than before the upgrade. */
import type { Fault, Row } from './blame.ts'

/** `lib/core/rollout/analysis/declared/worse-reading.ts` computes them. */
export interface WorseReadingFacts {
  /** The release is a hotfix or a rollback, or the node is a follower, whose pass nobody awaits. */
  readonly isExempt: boolean
  /** The signers have widened the rollout since the node began to list the reading. */
  readonly isAccepted: boolean
  /** The reading has been worse for its grace time, and nodes on another release do not explain that. */
  readonly isLasting: boolean
  /**
   * One member cannot test the previous version for all, because this node cannot roll back or anyone can
   * claim to be a member. Nor does the node differ from the others that run the release.
   */
  readonly isUntestable: boolean
}

export interface WorseReadingRow extends Row<
  WorseReadingFacts,
  'compare' | 'continue' | 'test-previous' | 'hold'
> {
  readonly fault: Fault
}

export const worseReadingRows: readonly WorseReadingRow[] = [
  {
    name: 'reading-without-suspension',
    when: { isExempt: true },
    action: 'compare',
    fault: 'unknown',
    explanation:
      'Nothing waits for this pass, so after it the reading counts only if it differs from those of other nodes.'
  },
  {
    name: 'reading-accepted',
    when: { isExempt: false, isAccepted: true },
    action: 'continue',
    fault: 'unknown',
    explanation: 'The signers have accepted the reading, so the node no longer compares it.'
  },
  {
    name: 'reading-stays-worse',
    when: { isExempt: false, isAccepted: false, isLasting: true, isUntestable: false },
    action: 'test-previous',
    fault: 'unknown',
    explanation:
      'The reading stays worse, and no node on another release shows that the change is general, so one member tests the previous version.'
  },
  {
    name: 'reading-suspends-pass',
    when: {},
    action: 'hold',
    fault: 'unknown',
    explanation:
      'The reading is clearly worse than before the upgrade, so the rollout does not complete, and no follower starts.'
  }
]
