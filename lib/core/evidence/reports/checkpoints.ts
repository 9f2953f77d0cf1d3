/**
 * Names for the five checkpoints, the times after its upgrade at which a node reports its result so far, and
 * for the sequence numbers of those reports.
 */

/** Positions in a plan's list of checkpoints. The times are those of the default plan. */
export const checkpoint = {
  /** 5 minutes: the first sign of life, and the wait before a retry. */
  first: 0,
  /** 15 minutes: a node that is still healthy has succeeded. */
  success: 1,
  /** 1 hour: in a plan without stages, the last node has been observed for long enough. */
  closing: 2,
  /** 4 hours: a completed rollout can no longer halt. */
  watch: 3,
  /** 1 day: no report follows. */
  last: 4
} as const

export type Checkpoint = (typeof checkpoint)[keyof typeof checkpoint]

export const checkpoints: readonly Checkpoint[] = Object.values(checkpoint)

/** A report's sequence number is the count of checkpoints that it covers. */
export const reportSeq = {
  enrolment: 0,
  first: 1,
  success: 2,
  closing: 3,
  watch: 4,
  last: 5
} as const
