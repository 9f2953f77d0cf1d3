/** The rules in which rollouts differ. `modes.ts` gives their values in each mode. */

/** The rules that follow from the signed plan, and from `widen --all`. */
export interface PlanRules {
  // How the rollout advances.

  /** The state machine that runs it. Test this only to choose among their functions. */
  readonly progress: 'by-stage' | 'by-node' | 'by-reports'
  /** Stages can be opened, widened to, resumed at and halted in. Otherwise all nodes are in stage 1. */
  readonly hasStages: boolean
  /** The nodes that run a fixed release have stages of their own. */
  readonly hasFixStages: boolean
  /** Every member reports, and the rollout waits for each. Otherwise a sample is enough. */
  readonly awaitsEveryMember: boolean
  /** Stages end, and the rollout completes, without their bake times. */
  readonly skipsBakes: boolean
  /** A measured pass ends a node's bake, so baseline nodes may upgrade before their checkpoints. */
  readonly measuredPassEndsBake: boolean
  /** A node decides only once the earlier stages have about as many reports as their size predicts. */
  readonly checksReportCount: boolean
  /** A stage with too little evidence holds until more has arrived. */
  readonly holdsForMoreEvidence: boolean
  /** A shadow run that the plan does not require is left out. */
  readonly skipsOptionalShadow: boolean
  /** The release ends every earlier rollout of its channel, and not only one that it names. */
  readonly endsEarlierRollouts: boolean

  // Whose turn it is.

  /** What gives a node its turn. */
  readonly turnBy: 'stage' | 'queue' | 'place' | 'half'
  /** No node waits for a stage, or for the result of another canary. */
  readonly admitsEveryNode: boolean
  /** One node must succeed before a second one starts. */
  readonly needsFirstSuccess: boolean
  /** Once it may widen, a queue lets half of its nodes upgrade at a time. */
  readonly upgradesByHalves: boolean
  /** Each success lets several more nodes of a queue upgrade. */
  readonly growsWithSuccesses: boolean
  /** Turns are spread over seconds, and a queue skips a node after seconds. */
  readonly hasBriefTurns: boolean
  /** Followers take the plan's `followerSpread` and up to half an hour, instead of a few minutes. */
  readonly spreadsFollowers: boolean
  /** A sync with any one peer confirms a turn, so that a dead peer causes no delay. */
  readonly anyPeerConfirmsTurn: boolean
  /** A queue starts at once when all its members have announced the rollout. */
  readonly presenceConfirmsTurn: boolean
  /** A node does its shadow run while it waits for its turn. */
  readonly shadowsEarly: boolean
  /** A node that is held or pinned moves to the end of the queue, instead of using up a turn. */
  readonly heldNodesGoLast: boolean
  /** A node with more than its share of the traffic waits for a later stage. */
  readonly delaysHeavyNodes: boolean
  /** A node claims one of its stage's places before it downloads. */
  readonly claimsPlace: boolean
  /** A node that has just returned waits a while before it reports on a stage. */
  readonly hasQuietPeriod: boolean

  // What a node reports.

  /** The gate compares canaries with the nodes that have not upgraded. */
  readonly hasBaseline: boolean
  /** Those nodes enrol and report too. */
  readonly enrolsBaseline: boolean
  /** What lets a canary report a success before its checkpoint, apart from a measured pass. */
  readonly earlySuccessBy: 'nothing' | 'first-node' | 'updater' | 'handover'
  /** With `handover`, the first node is observed for longer than the others. */
  readonly provesFirstNode: boolean
  /** The number of the report that such an early result earns, or 0. */
  readonly earlyResultSeq: number
  /** The lowest number of a checkpoint report. Lower ones announce a retry. */
  readonly firstReportSeq: number
  /** A success also covers the closing checkpoint, so the last node is not observed for longer. */
  readonly successCloses: boolean
  /** A canary reports a success only once its analysis has a result. */
  readonly awaitsAnalysis: boolean
  /** The analysis passes as soon as it has seen enough requests. */
  readonly hasEarlyResults: boolean
  /** The analysis goes on after a pass. */
  readonly watchesAfterPass: boolean
  /** An updater compares a version with the previous one over many runs, instead of within one. */
  readonly comparesAcrossRuns: boolean
  /** The reports are stored, because their authors are rarely online to repeat them. */
  readonly storesReports: boolean
  /** Reports and votes count however new the node's certificate is. */
  readonly waivesCertificateAge: boolean

  // What a failure does.

  /** A canary retries its first failure, whatever the plan's `failFast` says. */
  readonly alwaysRetries: boolean
  /** It does so after seconds, and not at its first checkpoint. */
  readonly retriesSoon: boolean
  /** It does so even if other nodes have failed. */
  readonly retriesAfterOthersFailed: boolean
  /** A queue goes on, and can complete, although a few nodes have failed. */
  readonly toleratesFailures: boolean
  /** One confirmed failure, or one in a hundred, is put down to chance. */
  readonly discountsRareFailures: boolean
  /** Failures beyond chance halt the rollout without the gate, which would lack baseline nodes. */
  readonly haltsOnFailureRate: boolean
  /** Nodes that failed or measured worse hold a rollout that advances by reports. */
  readonly holdsOnDoubts: boolean
  /** A node without an app does not install a release that a report holds. */
  readonly holdDelaysFirstInstall: boolean
  /** A failure in an open network holds the rollout until the signers widen it. */
  readonly holdsForSigners: boolean
  /** A release with doubtful reports does not count as completed by its age alone. */
  readonly doubtsOutlastAge: boolean
  /** A halt rolls back however many nodes have upgraded, unless the plan lowers that limit. */
  readonly rollsBackAtAnyShare: boolean

  // Whose verdict a node accepts.

  /** The verdict `halted` of one member is enough. */
  readonly oneVerdictHalts: boolean
  /** It is enough even after the rollout has completed. */
  readonly oneVerdictHaltsLate: boolean
  /** A voter's `halted` replaces its earlier `completed`. Otherwise the two cancel each other. */
  readonly haltReplacesCompletion: boolean
  /** A larger fleet is not told the outcome by one or two nodes. */
  readonly needsSeveralVoters: boolean

  // On the machine.

  readonly skipsPreInstallChecks: boolean
  /** A running app is upgraded only after a change of variables has been tried. */
  readonly waitsForVariables: boolean
  /** The release ends the trial of the previous one, if that rollout is over. */
  readonly endsPreviousTrial: boolean
  /** The handover and the shadow run get short default timers. */
  readonly shortensTimers: boolean
  /** If no node can report, installations are spread over this time, so that an abort can spare some. */
  readonly unreportedSpreadMs: number

  // For the publisher.

  /** The plan takes about as long as it says even if its nodes are rarely online. */
  readonly suitsRareRuns: boolean
  /** Its size is the number of nodes that are online. */
  readonly sizedByOnlineNodes: boolean
  /** The plan of a rollback from this release. */
  readonly rollbackPreset: 'urgent' | 'intermittent' | 'fast'
}

/** The rules that follow from who may join the network. */
export interface NetworkRules {
  /** The members can be listed and counted. */
  readonly knowsMembers: boolean
  /** A reported success may speed a rollout up. */
  readonly trustsSuccesses: boolean
  /** A node waits for the analyses of others, and holds for their resource use. */
  readonly trustsMeasurements: boolean
  readonly reportsCanHalt: boolean
  /** Failed or missing reports can stall a rollout, so that it needs its signers. */
  readonly reportsCanStall: boolean
  /** One report on a newer release ends the rollouts before it. Otherwise that takes most nodes. */
  readonly reportsEndOlderRollouts: boolean
  /** A hold ends by itself after `gate.openHold`. */
  readonly holdsExpire: boolean
  /** Nodes follow each other's verdicts. Otherwise they sign only completions, as a hint to new nodes. */
  readonly hasVerdicts: boolean
  /** A lost vote ends the rollout. Otherwise it only delays it. */
  readonly votesAreBinding: boolean
  /** A node that has no room for more reports waits, since it would take itself for the first. */
  readonly waitsWhenFull: boolean
}

/** The rules that depend on both. */
export interface JointRules {
  /** A stage ends its bake as soon as its results are in. */
  readonly endsBakeEarly: boolean
  /** Once the first node has passed, the others follow after a short wait. */
  readonly followsFirstNode: boolean
  /** A second failed attempt halts a queue. Otherwise the failures must be beyond chance. */
  readonly haltsOnSecondFailure: boolean
  /** The rollout completes before all evidence is in, so later failures still halt it. */
  readonly haltsAfterCompletion: boolean
}

export type Rules = PlanRules & NetworkRules & JointRules
