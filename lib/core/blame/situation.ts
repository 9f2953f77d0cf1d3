/** The input and the output of the table of blame. */

/** Facts about a process, which its supervisor observes. */
export const processSignals = ['exit', 'crash-loop', 'probe'] as const

/** Facts that the canary analysis measures. `error-lines` includes stack traces and failed jobs. */
export const measuredSignals = [
  'verify',
  'peer-test',
  'requests',
  'latency',
  'metric',
  'connections',
  'error-lines'
] as const

/** Signals that an intended change can also cause. `failure-words` are in any other line. */
export const guessedSignals = ['idle', 'failure-words', 'resources'] as const

/**
 * `failed-rollback`: the old version does not start after a rollback. `member-down`: another member
 * of the canary's group fails its probe or does not answer. `traffic`: a window of measurements.
 * `late-failure`: the report of a failure after the trial.
 */
type IndirectSignal = 'failed-rollback' | 'member-down' | 'traffic' | 'late-failure'

export type BlameSignal =
  | IndirectSignal
  | (typeof processSignals | typeof measuredSignals | typeof guessedSignals)[number]

/** What a check has seen. */
export interface Finding {
  readonly process: 'web' | 'worker'
  readonly signal: BlameSignal
}

/** `completed`: the fleet has completed the rollout, even if this node is still in its trial. */
export type Stage = 'trial' | 'rolling-out' | 'completed'

/** What else is known. A check states these facts, and draws no conclusion from them. */
export interface Circumstances {
  /** What is being judged. */
  readonly change: 'release' | 'variables'
  /**
   * How the previous version, or the previous variables, fared under the same check. `unclear`: the
   * check ran without a result. `untestable`: the node cannot roll back.
   */
  readonly oldVersion: 'untested' | 'works' | 'fails' | 'unclear' | 'untestable'
  /**
   * `present`: seen for the first time. `ended`: it went away without a rollback. `returned`: seen
   * again at a second attempt. `lasting`: it has outlasted the time that it was given.
   */
  readonly symptom: 'present' | 'ended' | 'returned' | 'lasting'
  /** The release has used up its attempts on this node. */
  readonly isLastAttempt: boolean
  /** An earlier attempt on this node has ended in an outage. */
  readonly followsOutage: boolean
  /** The release was published with `--now`. */
  readonly isHotfix: boolean
  /** The release returns to files that have been in service. */
  readonly isRollback: boolean
  /** A replaced worker is still running, and may hold a lock or a port of the new worker. */
  readonly hasOldWorker: boolean
  /** The release's author or its signers have accepted this kind of finding. */
  readonly isAccepted: boolean
  /** The node has not committed the version yet. */
  readonly isInTrial: boolean
  /** Where the new version has been seen to work before this failure. */
  readonly hasWorked: 'nowhere' | 'elsewhere' | 'here'
  /** The web process still serves: a worker fails, or the web process crashes only now and then. */
  readonly isServing: boolean
  /** The upgrade was within the last hour, and the app's settings have not changed since. */
  readonly isRecent: boolean
  /** The process's last output says that it cannot reach another service. */
  readonly loggedConnectionError: boolean
  /** A check of the machine has found a fault that explains the failure. */
  readonly hasHostFault: boolean
  /** The failure began within ten minutes of the node's own start. */
  readonly followsNodeStart: boolean
  /**
   * The other members under `maxUnavailable`. `healthy`: all pass their probes. `down`: some have
   * failed for far longer than a failover takes. `unknown`: neither, so far.
   */
  readonly group: 'none' | 'unknown' | 'healthy' | 'down'
  /** The release was installed while its group was down. */
  readonly isOutageFix: boolean
  /** An operator has rolled the release back, or has shut the member down in good order. */
  readonly isByOperator: boolean
}

export const defaultCircumstances: Circumstances = {
  change: 'release',
  oldVersion: 'untested',
  symptom: 'present',
  isLastAttempt: false,
  followsOutage: false,
  isHotfix: false,
  isRollback: false,
  hasOldWorker: false,
  isAccepted: false,
  isInTrial: false,
  hasWorked: 'nowhere',
  isServing: false,
  isRecent: false,
  loggedConnectionError: false,
  hasHostFault: false,
  followsNodeStart: false,
  group: 'none',
  isOutageFix: false,
  isByOperator: false
}

export interface Situation extends Finding, Circumstances {
  readonly stage: Stage
}

export interface Blame {
  /**
   * - `roll-back`: return to the previous version, or stay there.
   * - `test-previous`: run the previous version under the same check.
   * - `retry`: give the new version another attempt.
   * - `ask`: block the rollout, switch no version, and ask the signers.
   * - `wait`: switch no version, report no result, and restart a process that exits.
   * - `continue`: go on as if nothing had been found.
   */
  readonly action: 'roll-back' | 'test-previous' | 'retry' | 'ask' | 'wait' | 'continue'
  /** Only `release` counts against a rollout, or against a change of variables. */
  readonly fault: 'release' | 'host' | 'outage' | 'unknown'
}

export interface Row extends Blame {
  readonly name: string
  /** Each fact that is named must have this value, or one of these. */
  readonly when: {
    readonly [Fact in keyof Situation]?: Situation[Fact] | readonly Situation[Fact][]
  }
}
