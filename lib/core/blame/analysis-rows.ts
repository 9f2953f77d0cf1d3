/**
 * The rules for a finding of the canary analysis, that is, something that is worse than on the previous
 * version. The first row whose `when` matches the facts gives the action: roll back to test the previous
 * version, block the rollout and ask the signers, wait, or continue. `fault` says what is to blame.
 */
import type { FaultRow } from './blame.ts'

/**
 * Facts that the canary analysis measures. `refusals` are 4xx or empty responses on a route that
 * worked, and `error-lines` includes stack traces and failed jobs.
 */
export const measuredSignals = [
  'verify',
  'peer-test',
  'requests',
  'refusals',
  'latency',
  'metric',
  'connections',
  'error-lines'
] as const

/** Signals that an intended change can also cause. `failure-words` are in any other line. */
export const guessedSignals = ['idle', 'failure-words', 'resources'] as const

/**
 * Signals that only ever block a rollout. `redirects`: most requests that got content are redirected.
 * `job`: a scheduled job that used to succeed keeps failing.
 */
const blockingSignals = ['redirects', 'job'] as const

/** `new-paths` are server errors on paths that have never worked: a broken new page, or a crawler.
 * `cut-off`: the node has lost its peers, for which its check has rows of its own. */
export type BlameSignal =
  | (typeof measuredSignals | typeof guessedSignals)[number]
  | 'new-paths'
  | 'cut-off'
  | (typeof blockingSignals)[number]

/** `blameFor` in `rollout/analysis/blame.ts` computes them. */
export interface AnalysisFacts {
  /** The check that has found something. */
  readonly signal: BlameSignal
  /**
   * `fails`: nodes that still run the previous version show the same finding. `untestable`: the node
   * cannot roll back, or has not been able to since the finding.
   */
  readonly oldVersion: 'untested' | 'fails' | 'untestable'
  /**
   * `present`: seen for the first time. `ended`: it went away without a rollback. `returned`: seen
   * again at a second attempt. `lasting`: it has outlasted the time that it was given.
   */
  readonly symptom: 'present' | 'ended' | 'returned' | 'lasting'
  /** The release was published with `--now`. */
  readonly isHotfix: boolean
  /** With this release, the signers return to earlier files. */
  readonly isRollback: boolean
  /**
   * The previous version was in an incident or unproven, and failed clearly more requests just before
   * the switch. Or it was unproven, and had the same finding in anything but failed requests.
   */
  readonly isOldVersionNoBetter: boolean
  /** Most requests, or nearly all of one path, get a new server error. Without a baseline, fewer suffice. */
  readonly isGross: boolean
  /** A minority of the requests fail, and the previous version had too few to show whether that is usual. */
  readonly mayBeUsual: boolean
  /** At two attempts, most errors were on routes that have worked, but only with the release. */
  readonly hasReturnedOnNewRoutes: boolean
  /** A follower has only its own readings against a release that the members have completed. */
  readonly isUnconfirmedOnFollower: boolean
  /** A replaced worker is still running, and may hold a lock or a port of the new worker. */
  readonly hasOldWorker: boolean
  /** The release's author or its signers have accepted this kind of finding. */
  readonly isWaived: boolean
}

export type AnalysisRow = FaultRow<AnalysisFacts, 'test-previous' | 'ask' | 'wait' | 'continue'>

/** Decides about failed requests on a node that cannot roll back. */
export const untestableRow = 'gross-without-rollback'

/** One rule under three names, which `why --json` and log events print. */
function askWithoutRollback(
  name: string,
  signal: NonNullable<AnalysisRow['when']['signal']>
): AnalysisRow {
  return {
    name,
    when: { signal, oldVersion: 'untestable' },
    action: 'ask',
    explanation:
      'The node cannot roll back to rule out an outage or an old fault, so it blocks the rollout and asks the signers.'
  }
}

export const analysisRows: readonly AnalysisRow[] = [
  {
    name: 'accepted',
    when: { isWaived: true },
    action: 'continue',
    explanation:
      "The release's author or its signers have accepted this kind of finding, so it does not count."
  },
  {
    name: 'lost-with-rollback',
    when: {
      signal: ['idle', 'refusals', 'latency', 'new-paths', ...blockingSignals],
      isRollback: true
    },
    action: 'continue',
    explanation:
      'A rollback gives up the jobs, routes and speed that a later version brought, so their loss does not count.'
  },
  {
    name: 'no-block-of-hotfix',
    when: { signal: blockingSignals, isHotfix: true },
    action: 'continue',
    explanation:
      'The finding could only delay the hotfix, which replaces a harmful version, so it does not count.'
  },
  {
    name: 'only-blocks',
    when: { signal: blockingSignals },
    action: 'ask',
    explanation:
      'The finding may be intended or have another cause, so the node blocks the rollout and asks the signers.'
  },
  {
    name: 'both-measure-worse',
    when: { oldVersion: 'fails' },
    action: 'wait',
    fault: 'outage',
    explanation:
      'Nodes with the previous version measure worse too, so the node assumes an outage and waits for its end.'
  },
  {
    name: 'symptom-ended',
    when: { symptom: 'ended' },
    action: 'continue',
    fault: 'outage',
    explanation: 'The finding went away without a rollback, so the analysis goes on.'
  },
  {
    name: 'follower-readings',
    when: {
      signal: 'metric',
      oldVersion: ['untested', 'untestable'],
      symptom: 'present',
      isUnconfirmedOnFollower: true
    },
    action: 'continue',
    explanation:
      'The members have completed the release, and a follower cannot compare its metrics with theirs, so it keeps the release and lists a problem.'
  },
  {
    name: 'old-worker-running',
    when: { signal: ['error-lines', 'connections', 'failure-words', 'idle'], hasOldWorker: true },
    action: 'wait',
    explanation:
      'A worker of the previous version still runs and may hold a lock, so the finding does not count yet.'
  },
  {
    name: 'finding-in-rollback',
    when: { isRollback: true, oldVersion: ['untested', 'untestable'] },
    action: 'ask',
    explanation:
      'The signers have rejected the other version, so the node keeps their rollback and lists the finding.'
  },
  {
    name: 'old-version-no-better',
    when: { isOldVersionNoBetter: true, oldVersion: ['untested', 'untestable'] },
    action: 'ask',
    explanation:
      'The release measures worse than it should, but the previous version was no better, so the node keeps the release, blocks the rollout and asks the signers.'
  },
  // A crawler may have paused just as the node rolled back, and may do so again.
  {
    name: 'new-paths-returned',
    when: { signal: 'new-paths', oldVersion: 'untested', symptom: 'returned', isGross: false },
    action: 'ask',
    explanation:
      'Paths that never worked fail again, which a crawler can cause too, so the node blocks the rollout and sees whether that lasts.'
  },
  // The old version lacks such a route, so it would pass its test during an outage of the route's service.
  {
    name: 'new-routes-returned',
    when: {
      signal: 'requests',
      oldVersion: ['untested', 'untestable'],
      hasReturnedOnNewRoutes: true
    },
    action: 'ask',
    explanation:
      'A new route fails again, but it has also worked and may need a service that comes and goes, so the node blocks the rollout and asks the signers.'
  },
  {
    name: 'errors-in-hotfix',
    when: { signal: 'requests', oldVersion: 'untested', isHotfix: true, mayBeUsual: true },
    action: 'ask',
    explanation:
      'Some requests fail, which may be usual, and a hotfix replaces a harmful version, so the node keeps the hotfix and asks the signers.'
  },
  {
    name: 'resource-use',
    when: { signal: 'resources' },
    action: 'ask',
    explanation:
      'The release uses more resources, which may be intended, so the node blocks the rollout and asks the signers.'
  },
  // The old version is known to be harmful.
  {
    name: 'guess-in-hotfix',
    when: { signal: guessedSignals, isHotfix: true },
    action: 'ask',
    explanation:
      'The finding may be intended, and a hotfix replaces a harmful version, so the node keeps the hotfix and asks the signers.'
  },
  // An intended change also goes away on the old version, and the switch itself can do harm.
  {
    name: 'guess',
    when: { signal: guessedSignals, symptom: 'present' },
    action: 'ask',
    explanation: 'The finding may be intended, so the node blocks the rollout and asks the signers.'
  },
  // An outage causes errors too, of any share and for any time.
  askWithoutRollback(untestableRow, 'requests'),
  askWithoutRollback('new-paths-without-rollback', 'new-paths'),
  askWithoutRollback('output-without-rollback', ['error-lines', 'connections', ...guessedSignals]),
  {
    name: 'lasting-without-rollback',
    when: { oldVersion: 'untestable', symptom: 'lasting' },
    action: 'wait',
    fault: 'release',
    explanation:
      'The release has measured worse for a whole period, so it is blamed, and it keeps running because the node cannot roll back.'
  },
  {
    name: 'regression',
    when: { oldVersion: 'untested' },
    action: 'test-previous',
    explanation:
      'The release measures worse than the previous version did, so the node rolls back to test that version.'
  },
  {
    name: 'undecided',
    when: {},
    action: 'wait',
    explanation: 'The node cannot tell yet whose fault the finding is, so it leaves the app alone.'
  }
]
