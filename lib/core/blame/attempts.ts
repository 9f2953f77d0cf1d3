/**
 * The one procedure for every symptom: a measurement, a crash, a reboot, a standstill or a failure
 * with new variables.
 *
 * 1. A row of the table of blame answers the symptom with `test-previous`, and the node goes back.
 * 2. The check that found the symptom watches the old version, and tells `judgeAttempt` what it sees.
 * 3. The node waits, makes the `nextAttempt`, or ends with a verdict, as `attemptRows` say.
 *
 * The caller stores the count with the rest of its state, and switches the versions.
 */
import { MINUTE, SECOND } from '../base/units.ts'
import { guessedSignals, measuredSignals, type BlameSignal } from './analysis-rows.ts'
import { findRow, type FaultRow, given } from './blame.ts'

/** `judgeAttempt` completes them. */
export interface AttemptFacts {
  /** The symptom. `process`: an exit, a crash loop or a failed probe. `variables`: any failure with new values. */
  readonly signal: BlameSignal | 'process' | 'machine-down' | 'standstill' | 'variables'
  /**
   * How the previous version, or the previous variables, fared under the same check. `pending`: the
   * check goes on. `unclear`: it ran without a result.
   */
  readonly oldVersion: 'pending' | 'works' | 'fails' | 'unclear'
  /** The course of the old version's failure. `lasting`: it has outlasted the time that it was given. */
  readonly course: 'present' | 'ended' | 'lasting'
  /** This node has made no earlier attempt. */
  readonly isFirstAttempt: boolean
  /** The release has used up its attempts on this node. */
  readonly isLastAttempt: boolean
  /** An earlier attempt has failed too, and the old version then worked. */
  readonly isRepeat: boolean
  /** Most requests have failed again after a good start, at another age, and an earlier attempt ended in an outage. */
  readonly resemblesOutage: boolean
  /** A process has failed, and the release has not been seen to work on any node. */
  readonly hasWorkedNowhere: boolean
  /** A process has failed in its trial within ten minutes of a boot. */
  readonly followsBoot: boolean
  /** The release's command may have changed a database that both versions use. */
  readonly mayHaveBrokenOld: boolean
  /** The old version has gone on failing for a minute, or for two windows of measurements. */
  readonly hasHadTurn: boolean
  /** A check that `ota.json` declares has failed on the old version for a whole period. */
  readonly isDeclared: boolean
  /** A declared reading is worse here, and on most of the other members that run the release. */
  readonly areMostWorse: boolean
  /** The old version showed the same finding before the release began on any node. */
  readonly predatesRelease: boolean
  /** The old version fails about as many requests as the release did, and no baseline shows that it ever failed fewer. */
  readonly hasUsualErrors: boolean
  /** The rollout is complete, or the signers have widened it to all nodes. */
  readonly isWidened: boolean
  /** The members have completed the release's rollout. */
  readonly isCompleted: boolean
  /** Since the rollback, the signers have accepted this kind of finding. */
  readonly isWaived: boolean
}

export interface AttemptRow extends FaultRow<
  AttemptFacts,
  'roll-back' | 'retry' | 'new-baseline' | 'new-readings' | 'wait'
> {
  /**
   * Usually an attempt counts, a working old version confirms its failure, and a failing one takes
   * all confirmations back. `one-back`: it takes back only one, even if none is left.
   */
  readonly counting?: 'no-attempt' | 'no-confirmation' | 'one-back'
}

const whenOldVersionWorks: readonly AttemptRow[] = [
  // Each attempt with a wrong password can harm, and setting the values again is cheap.
  {
    name: 'variables-refused',
    when: { signal: 'variables' },
    action: 'roll-back',
    fault: 'release',
    explanation: 'The app works only with the previous variables, so the node refuses the new ones.'
  },
  {
    name: 'attempt-after-boot',
    when: { followsBoot: true },
    action: 'retry',
    counting: 'no-confirmation',
    explanation:
      'The release failed just after a boot, when a service may be late, so it gets another attempt.'
  },
  // Whoever controls a link can cause this.
  {
    name: 'cut-off-returned',
    when: { signal: 'cut-off', isRepeat: true },
    action: 'roll-back',
    fault: 'host',
    explanation:
      'The node lost all peers at two attempts, and reached them with the previous version, so it stays on that version, blocks the rollout and asks the signers.'
  },
  {
    name: 'outage-may-have-returned',
    when: {
      signal: ['requests', 'new-paths'],
      isRepeat: true,
      resemblesOutage: true,
      isLastAttempt: false
    },
    action: 'retry',
    counting: 'no-confirmation',
    explanation:
      'The previous version works, but an earlier outage may have returned and ended just then, so the release gets another attempt.'
  },
  {
    name: 'regression-returned',
    when: { isRepeat: true },
    action: 'roll-back',
    fault: 'release',
    explanation:
      'The same check failed the release at two attempts, and passed the previous version, so the release is blamed.'
  },
  // After an outage the release gets one more attempt, since the outage may have returned.
  {
    name: 'only-new-fails',
    when: { isRepeat: false, hasWorkedNowhere: true, isFirstAttempt: true },
    action: 'roll-back',
    fault: 'release',
    explanation: 'The release failed, and nothing points to an outage, so the release is blamed.'
  },
  {
    name: 'second-attempt',
    when: { isRepeat: false },
    action: 'retry',
    explanation:
      'The previous version works, but an outage may have ended just then, so the release gets a second attempt.'
  }
]

const affected = ['fails', 'unclear'] as const

/** What a failure of the old version means for particular symptoms. */
const bySymptom: readonly AttemptRow[] = [
  // A bad power supply can spare the old version by chance.
  {
    name: 'machine-down-with-both',
    when: { signal: 'machine-down', oldVersion: affected },
    action: 'retry',
    fault: 'host',
    counting: 'one-back',
    explanation:
      'The machine fails with the previous version too, so the node does not blame the release, and tries it again.'
  },
  {
    name: 'variables-failed-twice',
    when: { signal: 'variables', isFirstAttempt: false },
    action: 'roll-back',
    fault: 'release',
    explanation:
      'The app has failed with the new variables at two attempts, so the node refuses them.'
  },
  // Values must not come into force when nobody expects them any more.
  {
    name: 'variables-not-retried',
    when: { signal: 'variables', oldVersion: affected, course: 'lasting' },
    action: 'roll-back',
    fault: 'release',
    explanation:
      'The app has not recovered with the previous variables in time, or a later change is waiting, so the node refuses the new ones.'
  },
  {
    name: 'cut-off-on-both',
    when: { signal: 'cut-off', oldVersion: 'fails' },
    action: 'retry',
    fault: 'outage',
    counting: 'no-attempt',
    explanation:
      'The node reaches no peer with the previous version either, so it returns to the release and does not repeat the test.'
  },
  {
    name: 'standstill-ended-late',
    when: { signal: 'standstill', oldVersion: 'fails', course: 'ended' },
    action: 'retry',
    fault: 'outage',
    explanation:
      'Progress resumed only long after the rollback, so the node assumes an outage and tries the release again.'
  },
  {
    name: 'standstill-outlasted-rollout',
    when: { signal: 'standstill', oldVersion: 'fails', course: 'lasting', isCompleted: true },
    action: 'retry',
    fault: 'outage',
    explanation:
      'The previous version has not ended the standstill, and the rollout has completed, so the node returns to the release.'
  },
  {
    name: 'standstill-on-both',
    when: { signal: 'standstill', oldVersion: 'fails', course: 'lasting', isCompleted: false },
    action: 'wait',
    fault: 'outage',
    explanation:
      'Progress stands still on the previous version too, so the node assumes an outage and blocks the rollout until it ends.'
  },
  {
    name: 'empty-queue',
    when: { signal: 'idle', oldVersion: 'fails' },
    action: 'retry',
    fault: 'outage',
    explanation:
      "The previous version's workers are idle too, so the queue is empty and the node tries the release again."
  },
  {
    name: 'old-bug',
    when: { signal: 'new-paths', oldVersion: 'fails', course: 'present', isLastAttempt: false },
    action: 'retry',
    fault: 'outage',
    explanation:
      'The previous version fails such paths too, as when a crawler hits an old bug, so the node tries the release again and allows for those errors.'
  },
  {
    name: 'usual-errors',
    when: {
      signal: 'requests',
      oldVersion: affected,
      course: ['present', 'lasting'],
      hasUsualErrors: true,
      isLastAttempt: false
    },
    action: 'new-baseline',
    fault: 'outage',
    explanation:
      'The previous version fails as many requests, and had too few before to show that, so the node tries the release again and compares it with that test.'
  },
  // An incident that had only just begun looked smaller than it is. A later attempt allows for it.
  {
    name: 'incident-before-release',
    when: {
      signal: 'requests',
      oldVersion: 'fails',
      course: 'present',
      predatesRelease: true,
      isFirstAttempt: true
    },
    action: 'retry',
    fault: 'outage',
    explanation:
      'The previous version has failed requests since before the rollout, so the node tries the release again and compares it with that incident.'
  }
]

const whenBothFail: readonly AttemptRow[] = [
  // An old version that a migration has broken would never show the end of the outage.
  {
    name: 'migration-or-outage',
    when: { oldVersion: 'fails', mayHaveBrokenOld: true, hasHadTurn: true },
    action: 'retry',
    fault: 'outage',
    counting: 'no-attempt',
    explanation:
      'The previous version fails too, because of an outage or of the release command, so the node tries both versions in turn.'
  },
  {
    name: 'both-fail',
    when: { oldVersion: affected, course: 'present' },
    action: 'wait',
    fault: 'outage',
    explanation:
      'The previous version fails too, so the node assumes an outage and does not blame the release.'
  },
  // The upgraded members may be what keeps the old version's reading down.
  {
    name: 'readings-worse-on-most',
    when: { signal: 'metric', oldVersion: 'fails', course: 'lasting', areMostWorse: true },
    action: 'wait',
    fault: 'outage',
    explanation:
      'The metric is worse on the previous version too, and on most upgraded members, so the node cannot tell the cause and waits for a recovery or for the signers.'
  },
  // A restart or a lull can change a reading for good.
  {
    name: 'readings-changed',
    when: { oldVersion: 'fails', course: 'lasting', isLastAttempt: false, isDeclared: true },
    action: 'new-readings',
    fault: 'outage',
    explanation:
      "The previous version has failed a declared check for a whole period, so the node tries the release again and compares it with that version's present readings."
  },
  // Otherwise the release may have caused the change, and would pass against what it has broken.
  {
    name: 'change-before-release',
    when: { oldVersion: 'fails', course: 'lasting', isLastAttempt: false, predatesRelease: true },
    action: 'new-baseline',
    fault: 'outage',
    explanation:
      'The previous version has measured worse since before the rollout, so the node compares the release with that version as it is now.'
  },
  {
    name: 'change-after-widening',
    when: {
      signal: [...measuredSignals, ...guessedSignals].filter((signal) => signal !== 'verify'),
      oldVersion: 'fails',
      course: 'lasting',
      isLastAttempt: false,
      isWidened: true
    },
    action: 'new-baseline',
    fault: 'outage',
    explanation:
      'The previous version keeps measuring worse, and the release is for all nodes, so the node compares it with that version as it is now.'
  },
  // The old version recovers each time that the release is taken away.
  {
    name: 'outage-at-every-attempt',
    when: { oldVersion: 'fails', course: 'ended', isLastAttempt: true, hasWorkedNowhere: true },
    action: 'roll-back',
    fault: 'release',
    explanation:
      'The release has worked nowhere, and the previous version failed after each of its attempts and then recovered, so the release is blamed.'
  },
  // The old version has no `verify` command, so its failure does not prove an outage.
  {
    name: 'verify-never-passed',
    when: { signal: 'verify', oldVersion: 'unclear', isLastAttempt: true },
    action: 'roll-back',
    fault: 'release',
    explanation:
      'The verify command failed at every attempt, and nothing proves an outage, so the release is blamed.'
  },
  {
    name: 'never-attributed',
    when: { oldVersion: affected, isLastAttempt: true },
    action: 'roll-back',
    fault: 'host',
    explanation:
      'Both versions failed at every attempt, so the node stays on the previous version and does not blame the release.'
  },
  {
    name: 'attempt-after-outage',
    when: { oldVersion: affected, isLastAttempt: false },
    action: 'retry',
    fault: 'outage',
    explanation:
      'The previous version was affected too, so the node assumes an outage and tries the release again.'
  }
]

export const attemptRows: readonly AttemptRow[] = [
  {
    name: 'accepted-after-rollback',
    when: { isWaived: true },
    action: 'retry',
    explanation:
      'The signers have accepted this kind of finding, so the node tries the release again.'
  },
  ...given({ oldVersion: 'works' }, whenOldVersionWorks),
  ...bySymptom,
  ...whenBothFail,
  {
    name: 'old-version-under-test',
    when: {},
    action: 'wait',
    explanation:
      'The previous version has yet to show whether it works, so the node waits and blocks the rollout.'
  }
]

/** The attempts of one release, or of one change of variables, on one node. */
export interface Attempts {
  /** The number of the present attempt. */
  readonly attempt: number
  /** The attempts that do not count towards the limit. */
  readonly uncountedAttempts: number
  /** The failed attempts after which the old version worked. Its own failures take them back. */
  readonly confirmations: number
}

export const noAttempts: Attempts = { attempt: 0, uncountedAttempts: 0, confirmations: 0 }
export const attemptsMax = 5
/**
 * The pause between two attempts, so that one outage does not fail both: an old version that has kept running
 * may hold connections which no new process can open. A good restart of the old version therefore shortens it.
 */
export const spacingMs = { usual: 2 * MINUTE, afterRestart: 10 * SECOND }
/** However often a machine has gone down with the old version, five passed tests blame the release. */
const confirmationsMin = -3

export function nextAttempt({ attempt, uncountedAttempts, confirmations }: Attempts): Attempts {
  return { attempt: attempt + 1, uncountedAttempts, confirmations }
}

export function countedAttempts({ attempt, uncountedAttempts }: Attempts): number {
  return attempt - uncountedAttempts
}

export function isLastAttempt(attempts: Attempts): boolean {
  return countedAttempts(attempts) >= attemptsMax
}

/** For an attempt that ends without a result. */
export function withoutCounting<T extends Attempts>(attempts: T): T {
  return { ...attempts, uncountedAttempts: attempts.uncountedAttempts + 1 }
}

type Seen = 'signal' | 'oldVersion'
type Counted = 'isFirstAttempt' | 'isLastAttempt' | 'isRepeat'

/** What the check has seen of the old version. A fact that it leaves out is false. */
export type OldVersionTest = Pick<AttemptFacts, Seen> & Partial<Omit<AttemptFacts, Counted>>

/** Returns the answer of the table, and the count for a caller that carries that answer out. */
export function judgeAttempt<T extends Attempts>(
  before: T,
  test: OldVersionTest
): { readonly row: AttemptRow; readonly attempts: T } {
  const row = findRow<Partial<AttemptFacts>, AttemptRow>(attemptRows, {
    course: 'present',
    ...test,
    isFirstAttempt: before.attempt <= 1,
    isLastAttempt: isLastAttempt(before),
    isRepeat: before.confirmations > 0
  })
  const attempts = { ...before, confirmations: confirmationsAfter(before, test, row) }
  return { row, attempts: row.counting === 'no-attempt' ? withoutCounting(attempts) : attempts }
}

function confirmationsAfter(
  { confirmations }: Attempts,
  { oldVersion }: OldVersionTest,
  { counting }: AttemptRow
): number {
  if (oldVersion === 'works') return confirmations + Number(counting !== 'no-confirmation')
  if (oldVersion !== 'fails') return confirmations
  return counting === 'one-back' ? Math.max(confirmationsMin, confirmations - 1) : 0
}
