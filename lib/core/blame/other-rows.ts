/**
 * Small decision tables about failures, each under the question that it answers. The first row whose `when`
 * matches the facts decides. The trial is the time after a handover in which a failure causes a rollback, and
 * a late failure comes after it. A group is a cluster of nodes under `maxUnavailable`, each of which is a
 * member. A completed release is one whose rollout has finished.
 */
import type { Row } from './blame.ts'
import type { ProcessFacts } from './process-rows.ts'

/** The caller of a table gives the facts that its rows name. */
export interface QuestionFacts {
  /** A healthy process has exited with 0. */
  readonly isPlanned: boolean
  /** The release was installed while its group was down. */
  readonly isOutageFix: boolean
  /** The old version still runs and can take over at once. */
  readonly hasStandby: boolean
  /** The app has been down since an exclusive handover, and a rollback would end that. */
  readonly prolongsPause: boolean
  /** The release keeps exiting: three times in a minute of its trial, or later without a fault of the machine. */
  readonly isCrashLoop: boolean
  /** A fault of the machine explains the failure. */
  readonly hasHostFault: boolean
  /** The release has been started three times in this trial. */
  readonly hasUsedStarts: boolean
  /** What ended the last run. `boot`: the node was stopped or went down. `other`: nothing has run yet, or the node does not know. */
  readonly after: 'planned-exit' | 'crash' | 'boot' | 'other'
  /** What the version's running web process does with its probe. `none`: it has no result, or no traffic. */
  readonly probe: 'passes' | 'fails' | 'none'
  /** The handover lets both versions run at once. */
  readonly overlaps: boolean
  /** The operator has rolled this version back, or the signers have aborted it. */
  readonly isRejected: boolean
  /** The version has missed its watchdog, or is being killed for its memory. */
  readonly isKilled: boolean
  /** The old version has just worked beside or instead of the release, which then failed again. */
  readonly wasTested: boolean
  /** The process of the release that failed. */
  readonly process: 'web' | 'worker'
  /** The release has worked, on this node or on another. */
  readonly hasWorked: boolean
  /** The release passed its probe during this attempt. */
  readonly hasServed: boolean
  /** An earlier attempt has failed without a sign of an outage. */
  readonly hasFailedBefore: boolean
  /** By what is known so far, the rows for processes would blame the release. */
  readonly wouldBeBlamed: boolean
  /** Both versions can run at once and be probed separately. */
  readonly canOverlap: boolean
  /** The old version can run on the present state, without a down migration. */
  readonly sharesState: boolean
  /** The rollout is complete. */
  readonly isCompleted: boolean
  /** The release has been started once more since the test, and has failed again. */
  readonly hasRetried: boolean
  /** The node has not found a rollback to be impossible. */
  readonly canRollBack: boolean
  /** An operator has rolled the release back. */
  readonly isByOperator: boolean
  /** The installed version is the old one, or the app is under `maxUnavailable`. */
  readonly mayWaitForService: boolean
  /** The installed version has just exited, and its last output says that it cannot reach another service. */
  readonly loggedConnectionError: boolean
  /** The other version still answers requests, or the release was serving when the rollback began. */
  readonly wasServing: boolean
  /** The other members under `maxUnavailable`, as for processes. */
  readonly group: ProcessFacts['group']
  /** An operator has shut the member down in good order. */
  readonly wasShutDown: boolean
  /** Before its shutdown, the member said that its app fails, for long enough to block the rollout. */
  readonly wasHarmed: boolean
  /** The release has a late failure for which it is only restarted. */
  readonly isExcused: boolean
  /** The app fails together with other members of its cluster. */
  readonly sharesOutage: boolean
  /** The machine or its launcher started within the last ten minutes. */
  readonly followsBoot: boolean
  /** Only a worker fails, which kept crashing with the previous values too. */
  readonly wasBroken: boolean
  /** The egress check is required, or the node has no running version to compare with. */
  readonly isRequired: boolean
  /** The operator's `policy.strike` lists the destination. */
  readonly isStruck: boolean
  /** The value of one of the app's variables names the destination. */
  readonly isNamed: boolean
}

type Rows<Action extends string> = readonly Row<QuestionFacts, Action>[]

/** What follows when the web process exits during its trial? */
export const trialExitRows: Rows<'restart' | 'hold' | 'roll-back'> = [
  {
    name: 'planned-exit',
    when: { isPlanned: true },
    action: 'restart',
    explanation: 'The process exited as planned, so the node starts it again.'
  },
  {
    name: 'outage-fix-exit',
    when: { isPlanned: false, isOutageFix: true, hasStandby: false },
    action: 'hold',
    explanation:
      'The release was installed while the cluster was down, so the node keeps restarting it.'
  },
  {
    name: 'exit-beside-standby',
    when: { isPlanned: false, hasStandby: true },
    action: 'roll-back',
    explanation:
      'The release exited while the previous version was on standby, so that version takes over.'
  },
  {
    name: 'exit-during-pause',
    when: { isPlanned: false, hasStandby: false, prolongsPause: true },
    action: 'roll-back',
    explanation:
      'The release exited before it served, so the node ends the pause with the previous version.'
  },
  {
    name: 'crash-loop-in-trial',
    when: { isPlanned: false, hasStandby: false, prolongsPause: false, isCrashLoop: true },
    action: 'roll-back',
    explanation: 'The release exited three times in a minute, so the node ends its trial.'
  },
  {
    name: 'host-fault-at-last-start',
    when: {
      isPlanned: false,
      hasStandby: false,
      prolongsPause: false,
      isCrashLoop: false,
      hasHostFault: true,
      hasUsedStarts: true
    },
    action: 'roll-back',
    explanation:
      "A fault of this machine ended the release's last start, so the node ends its trial."
  },
  {
    name: 'single-exit',
    when: {},
    action: 'restart',
    explanation: 'A single exit may have a temporary cause, so the node starts the release again.'
  }
]

/** May the release start once more during its trial? */
export const trialStartRows: Rows<'start-uncounted' | 'roll-back' | 'start'> = [
  {
    name: 'start-after-planned-exit',
    when: { after: 'planned-exit' },
    action: 'start-uncounted',
    explanation: 'The process exited as planned, so its next start does not count.'
  },
  {
    name: 'start-after-boot',
    when: { after: 'boot' },
    action: 'start-uncounted',
    explanation:
      "The node counts the machine's unclean stops separately, so this start does not count."
  },
  {
    name: 'start-of-outage-fix',
    when: { after: 'crash', isOutageFix: true },
    action: 'start-uncounted',
    explanation: 'The release was installed while the cluster was down, so its starts do not count.'
  },
  {
    name: 'starts-used-up',
    when: { hasUsedStarts: true },
    action: 'roll-back',
    explanation:
      'The release has been started three times without passing its trial, so the node ends the trial.'
  },
  {
    name: 'counted-start',
    when: {},
    action: 'start',
    explanation: 'The release has starts left in its trial, so the node starts it.'
  }
]

/** May the node roll back by its own judgement? */
export const ownRollbackRows: Rows<'keep' | 'roll-back'> = [
  {
    name: 'outage-fix-stays',
    when: { isOutageFix: true },
    action: 'keep',
    explanation:
      'The release was installed while the cluster was down, so only a person rolls it back.'
  },
  {
    name: 'rollback-allowed',
    when: {},
    action: 'roll-back',
    explanation: 'Nothing protects the release from a rollback.'
  }
]

/** Does a version keep its traffic while the node starts the other version? */
export const outgoingRows: Rows<'serve' | 'stop'> = [
  {
    name: 'serves-until-replaced',
    when: { probe: 'passes' },
    action: 'serve',
    explanation: 'The version is healthy, so it serves for as long as the handover allows.'
  },
  {
    name: 'answers-until-replaced',
    when: { probe: 'fails', overlaps: true, isRejected: false, isKilled: false },
    action: 'serve',
    explanation:
      'The version fails its probe but may answer other requests, so it serves until the other version is healthy.'
  },
  {
    name: 'cannot-serve',
    when: {},
    action: 'stop',
    explanation: 'The version cannot serve, so connections wait for the other version.'
  }
]

/** Is one passed probe of the old version enough after a rollback? */
export const oldVersionBackRows: Rows<'judge' | 'observe'> = [
  {
    name: 'old-version-tested',
    when: { wasTested: true, wouldBeBlamed: true },
    action: 'judge',
    explanation:
      'The previous version has just been tested, so the node judges the release at once.'
  },
  {
    name: 'observe-workers',
    when: { wasTested: false, process: 'worker' },
    action: 'observe',
    explanation:
      "A worker failed, so the node observes the previous version's workers before it judges the release."
  },
  {
    name: 'observe-after-success',
    when: { wasTested: false, process: 'web', hasWorked: true },
    action: 'observe',
    explanation:
      'The release has worked before, so the node observes the previous version to rule out an outage.'
  },
  {
    name: 'observe-before-final-failure',
    when: {
      wasTested: false,
      process: 'web',
      hasWorked: false,
      hasServed: true,
      hasFailedBefore: true
    },
    action: 'observe',
    explanation:
      'A second failure is final, so the node observes the previous version to rule out an outage.'
  },
  {
    name: 'observe-in-doubt',
    when: { wouldBeBlamed: false },
    action: 'observe',
    explanation:
      'An outage may explain the failure, so the node observes the previous version before it judges the release.'
  },
  {
    name: 'probe-is-enough',
    when: {},
    action: 'judge',
    explanation:
      'The release has worked nowhere and the previous version passes its probe, so the node judges the release at once.'
  }
]

/** How is the old version tested after a late failure? */
export const lateTestRows: Rows<'test-beside' | 'roll-back' | 'keep' | 'test-instead'> = [
  {
    name: 'test-beside',
    when: { canOverlap: true, sharesState: true },
    action: 'test-beside',
    explanation: 'The release fails, so the node starts the previous version beside it as a test.'
  },
  {
    name: 'test-by-rollback',
    when: { isCompleted: false },
    action: 'roll-back',
    explanation:
      'The release fails, and the previous version cannot run beside it, so the node rolls back to test that version.'
  },
  {
    name: 'test-needs-migration',
    when: { isCompleted: true, sharesState: false },
    action: 'keep',
    explanation:
      'A test of the previous version would need a down migration, so the node only restarts the completed release.'
  },
  {
    name: 'test-instead',
    when: {},
    action: 'test-instead',
    explanation:
      'The completed release fails, so the node stops it and tests the previous version without traffic.'
  }
]

/** What follows when the old version fails that test too? */
export const lateTestFailedRows: Rows<'test-again' | 'keep'> = [
  {
    name: 'repeat-test',
    when: { canOverlap: true },
    action: 'test-again',
    explanation:
      'The previous version fails too, so the node assumes an outage, keeps the release and repeats the test later.'
  },
  {
    name: 'test-only-once',
    when: {},
    action: 'keep',
    explanation:
      'The previous version fails too, and each test stops the app, so the node only restarts the release.'
  }
]

/** How does a release get its second attempt after the old version has passed that test? */
export const lateRetryRows: Rows<'restart' | 'roll-back'> = [
  {
    name: 'failed-after-test',
    when: { hasRetried: true },
    action: 'roll-back',
    explanation:
      'The previous version works, and the release has failed again, so the node rolls back.'
  },
  {
    name: 'restart-completed',
    when: { hasRetried: false, isCompleted: true },
    action: 'restart',
    explanation:
      'The previous version works, but an outage may just have ended, so the node starts the completed release once more.'
  },
  {
    name: 'restart-after-crashes',
    when: { hasRetried: false, isCompleted: false, isCrashLoop: true },
    action: 'restart',
    explanation:
      'The previous version works, but an outage may just have ended, so the node starts the release once more.'
  },
  {
    name: 'new-trial-after-hang',
    when: {},
    action: 'roll-back',
    explanation:
      'The previous version works, and a restart could hide a hang, so the node rolls back and gives the release a new trial.'
  }
]

/** Does a late failure enter the node's reports? */
export const lateReportRows: Rows<'ignore' | 'count'> = [
  {
    name: 'late-host-fault',
    when: { hasHostFault: true },
    action: 'ignore',
    explanation: 'A fault of this machine explains the failure, so no rollout counts it.'
  },
  {
    name: 'late-after-completion',
    when: { hasHostFault: false, isCompleted: true, canRollBack: true },
    action: 'ignore',
    explanation: 'Only its rollback blames a completed release, so no rollout counts the failure.'
  },
  {
    name: 'late-failure-counts',
    when: {},
    action: 'count',
    explanation: 'The node reports the failure.'
  }
]

/** May the node return to the release when the old version does not start after a rollback? */
export const failedRollbackRows: Rows<'keep' | 'switch'> = [
  {
    name: 'rejected-by-operator',
    when: { isByOperator: true },
    action: 'keep',
    explanation:
      'The operator has rejected the release, which could damage data that is being restored, so the node does not return to it.'
  },
  {
    name: 'old-connection-error',
    when: {
      isByOperator: false,
      mayWaitForService: true,
      loggedConnectionError: true,
      wasServing: false
    },
    action: 'keep',
    explanation:
      'The app cannot reach another service, so the node assumes an outage and keeps restarting it.'
  },
  {
    name: 'old-cannot-start',
    when: {},
    action: 'switch',
    explanation:
      'The previous version does not become healthy either, so the node tries both versions in turn until one is.'
  }
]

/** Does a member's failed probe say anything about its release? */
export const memberProbeRows: Rows<'ignore' | 'count'> = [
  {
    name: 'probe-needs-group',
    when: { group: ['unknown', 'down'] },
    action: 'ignore',
    explanation: 'The probe also fails while the cluster is down, so it does not count yet.'
  },
  {
    name: 'probe-counts',
    when: {},
    action: 'count',
    explanation: 'No outage of a cluster explains the failed probe, so it counts.'
  }
]

/** Does it block the rollout that another member of the canary's cluster is down? */
export const memberDownRows: Rows<'ignore' | 'count'> = [
  {
    name: 'member-shut-down',
    when: { wasShutDown: true, wasHarmed: false },
    action: 'ignore',
    explanation: 'An operator has shut the member down, so its absence does not count.'
  },
  {
    name: 'member-harmed',
    when: {},
    action: 'count',
    explanation:
      'Another member went down beside the canary, so the node blocks the rollout and asks the signers.'
  }
]

/** Does a window of measurements enter the analysis? */
export const trafficRows: Rows<'ignore' | 'count'> = [
  {
    name: 'traffic-while-excused',
    when: { isCompleted: true, isExcused: true },
    action: 'ignore',
    explanation:
      'The completed release is not blamed for its failure, so its failed requests do not count either.'
  },
  {
    name: 'traffic-in-outage',
    when: { sharesOutage: true },
    action: 'ignore',
    explanation: 'The cluster is down, so failed requests do not count.'
  },
  {
    name: 'traffic-after-boot',
    when: { isCompleted: true, followsBoot: true },
    action: 'ignore',
    explanation: 'A service may be late after a reboot, so failed requests do not count.'
  },
  { name: 'traffic-counts', when: {}, action: 'count', explanation: 'The measurements count.' }
]

/** What follows when a process fails with new variables? */
export const variablesRows: Rows<'ignore' | 'test-previous'> = [
  {
    name: 'broken-before-variables',
    when: { wasBroken: true },
    action: 'ignore',
    explanation: 'The worker was broken before the variables changed, so its crashes do not count.'
  },
  {
    name: 'variables-failed',
    when: {},
    action: 'test-previous',
    explanation: 'The app has failed with the new variables, so the node tests the previous ones.'
  }
]

/** What follows when a shadow run tries a destination that is neither declared nor tried by the running version? */
export const newDestinationRows: Rows<'fail' | 'expect' | 'ask'> = [
  {
    name: 'destination-must-be-declared',
    when: { isRequired: true },
    action: 'fail',
    explanation: 'Every destination must be declared here, so the release fails.'
  },
  {
    name: 'struck-destination',
    when: { isRequired: false, isStruck: true },
    action: 'fail',
    explanation: 'The operator forbids the destination, so the release fails.'
  },
  {
    name: 'named-destination',
    when: { isRequired: false, isStruck: false, isNamed: true },
    action: 'expect',
    explanation: 'A variable names the destination, so the app is meant to use it.'
  },
  {
    name: 'unexpected-destination',
    when: {},
    action: 'ask',
    explanation:
      'A good release may use a new service, so the node keeps its version, blocks the rollout and asks.'
  }
]
