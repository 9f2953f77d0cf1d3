/**
 * The rules for a process that exits, keeps crashing or fails its health probe, or whose machine goes down. The
 * first row whose `when` matches the facts gives the action, and `fault` says what is to blame. The trial is the
 * time after a handover in which a failure causes a rollback. A group is a cluster of nodes (members) that limits
 * how many may be down, so a member needs its turn to stop its app.
 */
import { type FaultRow, given } from './blame.ts'

/** `processFacts` in `cutover/failure-blame.ts` computes them. */
export interface ProcessFacts {
  /** What the process's supervisor has seen. */
  readonly signal: 'exit' | 'crash-loop' | 'probe'
  /** The process that fails. */
  readonly process: 'web' | 'worker'
  /** `completed` once the rollout is complete. Before that, `trial` during the node's trial, and then `rolling-out`. */
  readonly stage: 'trial' | 'rolling-out' | 'completed'
  /**
   * `untestable`: the node cannot roll back. `incompatible`: the previous version fails on data that
   * the release has converted one way, as is to be expected.
   */
  readonly oldVersion: 'untested' | 'untestable' | 'incompatible'
  /**
   * `present`: seen for the first time. `returned`: seen again at a second attempt. `lasting`: it has
   * outlasted the time that it was given.
   */
  readonly symptom: 'present' | 'returned' | 'lasting'
  /** The node has not committed the version yet. */
  readonly isInTrial: boolean
  /** The version is being installed on a node that had none. */
  readonly isFirstInstall: boolean
  /** Where the new version has been seen to work before this failure. */
  readonly hasWorked: 'nowhere' | 'elsewhere' | 'here'
  /** The new version has passed its probe here, or has run until its start timeout. */
  readonly hasRun: boolean
  /** The web process still serves: a worker fails, or the web process crashes only now and then. */
  readonly isServing: boolean
  /** The upgrade was within the last hour, and the app's settings have not changed since. */
  readonly isRecent: boolean
  /**
   * The process has just failed, and its last output says that it cannot reach another service.
   * After a conversion, the last failure of either version counts.
   */
  readonly loggedConnectionError: boolean
  /** The process has just failed, and a fault of the machine explains that. */
  readonly hasHostFault: boolean
  /** The process has just failed, and its failures began within ten minutes of the node's start. */
  readonly followsNodeStart: boolean
  /** The release failed its trial within ten minutes of a boot, or the machine kept going down. */
  readonly followsBoot: boolean
  /**
   * The other members under `maxUnavailable`. `healthy`: all pass their probes. `down`: some have
   * failed for far longer than a failover takes. `unknown`: neither, so far.
   */
  readonly group: 'none' | 'unknown' | 'healthy' | 'down'
  /** The release has crashed on other members too, which explains why they refuse connections. */
  readonly sharesCrash: boolean
  /** A member's release on trial still runs, and the member has yet to ask its group for a turn to stop. */
  readonly needsTurn: boolean
  /** The release was installed while its group was down. */
  readonly isOutageFix: boolean
  /** The node keeps a previous version, and may start it. */
  readonly canRollBack: boolean
}

export interface ProcessRow extends FaultRow<
  ProcessFacts,
  'roll-back' | 'test-previous' | 'retry' | 'wait'
> {
  /** During a trial, the node postpones acting on the failure, and asks again as other members answer. */
  readonly isHeld?: true
  /** After a trial, the answer stands for as long as the failure lasts. */
  readonly excuse?: 'host' | 'dependency' | 'restart'
}

const hasWorked = ['here', 'elsewhere'] as const

const withoutRollback: readonly ProcessRow[] = [
  {
    name: 'no-test-after-boot',
    when: { followsBoot: true },
    action: 'wait',
    explanation:
      'The release failed just after a boot, when a service may be late, so the node keeps restarting it and does not blame it.'
  },
  {
    name: 'first-install-failed',
    when: { isFirstInstall: true },
    action: 'wait',
    fault: 'release',
    explanation:
      'The release failed its trial and the node has no other version, so it reports the failure and keeps restarting the release.'
  },
  {
    name: 'no-way-to-test',
    when: { symptom: ['present', 'lasting'], hasWorked },
    action: 'wait',
    explanation:
      'The release has worked before and the node cannot roll back, so it keeps restarting the release and does not blame it.'
  },
  // Three exits take only seconds, and so does the restart of a service.
  {
    name: 'brief-crashes-without-rollback',
    when: { signal: ['exit', 'crash-loop'], symptom: 'present', group: 'none' },
    action: 'wait',
    explanation:
      'The node cannot roll back, and a service may only be restarting, so it restarts the release for a minute before it blames it.'
  },
  {
    name: 'fails-without-rollback',
    when: {},
    action: 'wait',
    fault: 'release',
    explanation:
      'The release failed and nothing points to an outage, so it is blamed, although the previous version cannot take over.'
  }
]

/** The old version's failure says nothing here, so only other evidence shows an outage. */
const afterConversion: readonly ProcessRow[] = [
  {
    name: 'conversion-connection-error',
    when: { loggedConnectionError: true },
    action: 'retry',
    fault: 'outage',
    explanation:
      'The app says that it cannot reach another service, so the node assumes an outage and keeps starting the release that has converted the data.'
  },
  {
    name: 'conversion-group-down',
    when: { loggedConnectionError: false, group: 'down' },
    action: 'retry',
    fault: 'outage',
    explanation:
      'Other members of the cluster are down too, so the node assumes an outage and keeps starting the release that has converted the data.'
  },
  {
    name: 'conversion-awaits-group',
    when: { loggedConnectionError: false, group: 'unknown', signal: 'probe' },
    action: 'retry',
    explanation:
      'Other members of the cluster may be down too, so the node runs the release that has converted the data while it waits for their answers.'
  },
  {
    name: 'conversion-again',
    when: { symptom: 'present' },
    action: 'retry',
    explanation:
      'The previous version cannot read the converted data, so the node starts the release again before it blames it.'
  },
  {
    name: 'conversion-keeps-failing',
    when: { symptom: 'lasting', hasRun: true },
    action: 'wait',
    fault: 'release',
    explanation:
      'The release has converted the data and keeps failing, so it is blamed, and it stays because the previous version cannot read that data.'
  },
  {
    name: 'conversion-without-rollback',
    when: { symptom: 'lasting', hasRun: false, canRollBack: false },
    action: 'wait',
    fault: 'release',
    explanation:
      'The release has converted the data and keeps failing, so it is blamed, and it stays because the previous version must not run.'
  },
  // The old version starts by itself once the operator has restored the data.
  {
    name: 'conversion-failed',
    when: {},
    action: 'roll-back',
    fault: 'release',
    explanation:
      'The release has converted the data and keeps failing, so it is blamed, and the node waits on the previous version for a fix or for restored data.'
  }
]

/** Whether a failure is worth a test of the old version, which disturbs the app. */
const beforeTest: readonly ProcessRow[] = [
  {
    name: 'host-fault',
    when: { stage: 'completed', isInTrial: false, hasHostFault: true },
    action: 'wait',
    fault: 'host',
    excuse: 'host',
    explanation:
      'A fault of this machine explains the failure of a completed release, so the node only restarts the app.'
  },
  {
    name: 'connection-error',
    when: { stage: 'completed', isInTrial: false, loggedConnectionError: true, sharesCrash: false },
    action: 'wait',
    fault: 'outage',
    excuse: 'dependency',
    explanation:
      'The completed release says that it cannot reach another service, so the node only restarts the app.'
  },
  {
    name: 'node-start',
    when: { stage: 'completed', isInTrial: false, followsNodeStart: true },
    action: 'wait',
    fault: 'host',
    excuse: 'restart',
    explanation:
      'The completed release began to fail soon after the node started, when a service may be late, so the node only restarts the app.'
  },
  {
    name: 'outage-fix',
    when: { isOutageFix: true },
    action: 'wait',
    fault: 'outage',
    isHeld: true,
    explanation: 'The release was installed while the cluster was down, so the node keeps it.'
  },
  {
    name: 'group-may-be-down',
    when: { signal: 'probe', group: 'unknown' },
    action: 'wait',
    isHeld: true,
    explanation:
      'Other members of the cluster may be down too, so the node waits for their answers.'
  },
  {
    name: 'group-is-down',
    when: { signal: 'probe', group: 'down', isInTrial: false },
    action: 'wait',
    fault: 'outage',
    explanation: 'Other members of the cluster are down too, so the node keeps the app running.'
  },
  // A first install has no version to go back to, and so would only be blamed.
  {
    name: 'group-down-at-first-install',
    when: { signal: 'probe', group: 'down', isInTrial: true, isFirstInstall: true },
    action: 'wait',
    fault: 'outage',
    isHeld: true,
    explanation:
      'Other members of the cluster are down too, so the node keeps its first release running.'
  },
  {
    name: 'unready-member',
    when: { signal: 'probe', group: ['healthy', 'down'], needsTurn: true },
    action: 'wait',
    isHeld: true,
    explanation:
      'The release fails its probe but may still vote, so the node waits for its turn in the cluster before it stops the release.'
  },
  {
    name: 'worker-connection-error',
    when: {
      process: 'worker',
      stage: ['rolling-out', 'completed'],
      hasWorked: 'here',
      isFirstInstall: false,
      loggedConnectionError: true
    },
    action: 'wait',
    fault: 'outage',
    explanation:
      'A worker that has worked here says that it cannot reach another service, so the node only restarts it.'
  },
  // The web process serves meanwhile, so a restart of a service needs no switch of versions.
  {
    name: 'brief-worker-crashes',
    when: {
      signal: 'crash-loop',
      process: 'worker',
      stage: ['rolling-out', 'completed'],
      hasWorked,
      isFirstInstall: false,
      symptom: 'present'
    },
    action: 'wait',
    explanation:
      'A worker has only just begun to crash, so the node restarts it before it tests the previous version.'
  },
  {
    name: 'serving-member',
    when: { needsTurn: true },
    action: 'wait',
    isHeld: true,
    explanation:
      'A process keeps crashing while the member serves, so the node waits for its turn in the cluster before it stops the release.'
  },
  {
    name: 'recent-crash-loop',
    when: {
      signal: 'crash-loop',
      isInTrial: false,
      isRecent: true,
      group: 'none',
      hasHostFault: false,
      loggedConnectionError: false,
      canRollBack: true
    },
    action: 'test-previous',
    explanation:
      'A process keeps crashing soon after the upgrade, so the node tests the previous version.'
  },
  {
    name: 'still-serving',
    when: { isServing: true, isInTrial: false },
    action: 'wait',
    explanation: 'The web process still serves, so the node only restarts the process that fails.'
  }
]

export const processRows: readonly ProcessRow[] = [
  ...given({ oldVersion: 'untestable' }, withoutRollback),
  ...given({ oldVersion: 'incompatible' }, afterConversion),
  ...given({ oldVersion: 'untested' }, beforeTest),
  {
    name: 'process-failed',
    when: {},
    action: 'test-previous',
    explanation: 'A process of the release failed, so the node tests the previous version.'
  }
]

/** `cutover/edges/unclean-stops.ts` computes them. */
export interface MachineFacts {
  /**
   * `untestable`: the node cannot roll back. `in-outage`: at the last stop, the app was failing
   * together with other members of its cluster.
   */
  readonly oldVersion: 'untested' | 'untestable' | 'in-outage'
}

/** For a machine that keeps going down soon after a release has started. */
export const machineRows: readonly FaultRow<MachineFacts, 'test-previous' | 'wait'>[] = [
  {
    name: 'machine-down-without-rollback',
    when: { oldVersion: 'untestable' },
    action: 'wait',
    explanation:
      'The machine keeps going down, and the node cannot test the previous version, so it starts the release again and does not blame it.'
  },
  // Operators reset the members of a cluster that is down, and no version can work meanwhile.
  {
    name: 'machine-down-in-outage',
    when: { oldVersion: 'in-outage' },
    action: 'wait',
    fault: 'outage',
    explanation:
      'The machine went down while the cluster was down too, so the node starts the release again and does not blame it.'
  },
  {
    name: 'machine-keeps-going-down',
    when: {},
    action: 'test-previous',
    explanation:
      'The machine has gone down uncleanly three times in a row soon after the release started, so the node tests the previous version.'
  }
]
