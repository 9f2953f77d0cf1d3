/**
 * The part of the table of blame for a node that has lost every peer and the DHT. The released program
 * may be its only link, and then no abort can reach it.
 */
import type { Fault, Row } from './blame.ts'

/** `followCutOff` in `rollout/analysis/cut-off.ts` computes them. */
export interface CutOffFacts {
  /** The node has reached nobody for three minutes. */
  readonly isLasting: boolean
  /** The node has a mirror, from which it gets releases without any peer. */
  readonly hasMirror: boolean
  /** The app is under `maxUnavailable`. */
  readonly isMember: boolean
  /** The app has just answered a request from outside, other than a health check. */
  readonly isServing: boolean
  /** The node may start the previous version: no floor forbids that, and no data would be lost. */
  readonly canRollBack: boolean
  /** With this release, the signers return to earlier files. */
  readonly isRollback: boolean
  /** The previous version has been tested for this before, and has reached nobody either. */
  readonly wasCutOffOnBoth: boolean
}

const leftAlone = { action: 'continue', fault: 'unknown' } as const

export const cutOffRows: readonly (Row<CutOffFacts, 'continue' | 'wait' | 'test-previous'> & {
  readonly fault: Fault
})[] = [
  {
    name: 'cut-off-again',
    when: { wasCutOffOnBoth: true },
    ...leftAlone,
    explanation:
      'The node has no peers, but it had none with the previous version either, so it keeps the release.'
  },
  {
    name: 'cut-off-with-mirror',
    when: { hasMirror: true },
    ...leftAlone,
    explanation: 'The node has no peers, but it has a mirror, so it keeps the release.'
  },
  {
    name: 'cut-off-member',
    when: { isMember: true },
    ...leftAlone,
    explanation:
      'The node has no peers, and cannot ask its cluster for a turn to stop, so it keeps the release.'
  },
  {
    name: 'cut-off-but-serving',
    when: { isServing: true },
    ...leftAlone,
    explanation:
      'The node has no peers, but its app still serves requests, so it keeps the release.'
  },
  {
    name: 'cut-off-without-rollback',
    when: { canRollBack: false },
    ...leftAlone,
    explanation: 'The node has no peers, but it cannot roll back, so it keeps the release.'
  },
  {
    name: 'cut-off-in-rollback',
    when: { isRollback: true },
    ...leftAlone,
    explanation:
      'The node has no peers, but the signers have rejected the other version, so it keeps their rollback.'
  },
  {
    name: 'cut-off',
    when: { isLasting: true },
    action: 'test-previous',
    fault: 'unknown',
    explanation:
      'The node has lost all peers since the upgrade, and has reached none for three minutes, so it tests the previous version.'
  },
  {
    name: 'peers-lost',
    when: {},
    action: 'wait',
    fault: 'unknown',
    explanation:
      'The node has lost all peers since the upgrade, and tests the previous version if it reaches none for three minutes.'
  }
]
