/**
 * The part of the table of blame for a standstill: a reading that is known to be progress, such as a
 * block height, has stopped on most nodes, or has yet to rise on this one. `standstill.ts` and
 * `missing-rise.ts` in `` compute the facts.
 */
import type { FaultRow } from '../../../../blame/blame.ts'

export interface StandstillFacts {
  /** `at-planned-switch`: the old version had failed, or a hook had held the upgrade for a block height. */
  readonly began: 'before-upgrades' | 'at-planned-switch' | 'since-upgrades'
  /** `widened`: by the signers, during the standstill. */
  readonly rollout: 'open' | 'widened' | 'completed'
  /** The standstill is longer than any usual pause, and than a restart of a node explains. */
  readonly isLasting: boolean
  /** `stands-still`: the node has run the old version during this standstill. */
  readonly oldVersion: 'untested' | 'untestable' | 'stands-still'
}

/** While the new version serves. Only `continue` lets the rollout go on. */
export const standstillRows: readonly FaultRow<
  StandstillFacts,
  'continue' | 'test-previous' | 'wait'
>[] = [
  {
    name: 'standstill-before-rollout',
    when: { began: 'before-upgrades' },
    action: 'continue',
    fault: 'outage',
    explanation:
      'Progress had stopped before the first upgrade, and the release may be the fix, so the rollout goes on.'
  },
  {
    name: 'standstill-at-planned-switch',
    when: { began: 'at-planned-switch' },
    action: 'continue',
    fault: 'outage',
    explanation:
      'Progress resumes only when enough nodes have made a planned switch, so the rollout goes on.'
  },
  {
    name: 'standstill-accepted',
    when: { began: 'since-upgrades', rollout: 'widened' },
    action: 'continue',
    fault: 'unknown',
    explanation: 'The signers have widened the rollout during the standstill, so it goes on.'
  },
  {
    name: 'standstill-after-completion',
    when: { began: 'since-upgrades', rollout: 'completed' },
    action: 'continue',
    fault: 'unknown',
    explanation:
      'Progress has stopped on all nodes after the rollout completed, so the node keeps its version and lists a problem.'
  },
  {
    name: 'standstill-since-upgrades',
    when: { began: 'since-upgrades', rollout: 'open', isLasting: true, oldVersion: 'untested' },
    action: 'test-previous',
    fault: 'unknown',
    explanation:
      'Progress has stopped on all nodes since the upgrades began, so the node blocks the rollout and tests the previous version.'
  },
  {
    name: 'standstill-unexplained',
    when: {},
    action: 'wait',
    fault: 'unknown',
    explanation:
      'Progress has stopped on all nodes since the upgrades began, so the node keeps its version and blocks the rollout.'
  }
]

export interface MissingRiseFacts {
  /** When the pause of the reading began, as for a standstill. */
  readonly began: StandstillFacts['began']
  /** `widened`: by the signers, since the first node upgraded. */
  readonly rollout: StandstillFacts['rollout']
  /** The release is a hotfix or a rollback, or the node is a follower, whose result nobody awaits. */
  readonly isExempt: boolean
}

/** While a reading that is declared as progress, and rose on the old version, has yet to rise on the new one. */
export const missingRiseRows: readonly FaultRow<MissingRiseFacts, 'continue' | 'wait'>[] = [
  {
    name: 'rise-awaited',
    when: { began: 'since-upgrades', rollout: 'open', isExempt: false },
    action: 'wait',
    fault: 'unknown',
    explanation:
      'The reading rose on the old version and has yet to rise on this one, so the node keeps its version and reports no success.'
  },
  {
    name: 'rise-not-awaited',
    when: {},
    action: 'continue',
    fault: 'unknown',
    explanation:
      'The release may be a fix, or has been accepted, so the node waits for a rise only for a limited time.'
  }
]
