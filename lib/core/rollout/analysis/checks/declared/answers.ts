/** What other nodes have answered to the questions of the declared checks. */
import type { UnreadMetric } from './checks.ts'
import type { PeerRound } from './peer-test.ts'
import type { FactsWindow } from './progress-facts.ts'
import type { ReadingWindow } from './readings.ts'
import type { Trends } from './usual-readings.ts'

export interface PeerAnswers
  extends Pick<ReadingWindow, 'trends' | 'areTrusted'>, Pick<FactsWindow, 'progress' | 'record'> {
  /** The trends of nodes that have passed the same release. `trends` has those of the others. */
  readonly upgradedTrends?: readonly Trends[] | undefined
  /** A round of `verify.peer` that has ended since the last window. */
  readonly round: PeerRound | null
  /** The readings that the new version does not give at present. */
  readonly unread?: readonly UnreadMetric[]
  /** A follower cannot ask the members. */
  readonly isFollower: boolean
}

export const noAnswers: PeerAnswers = {
  round: null,
  trends: [],
  progress: [],
  areTrusted: false,
  isFollower: false
}
