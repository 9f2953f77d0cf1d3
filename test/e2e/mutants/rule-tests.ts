/** For each rule of the table of modes, a test that fails if the rule is inverted. */
import type { Rules } from '../../../lib/core/evidence/mode-rules.ts'

export const ruleTests: Readonly<Record<keyof Rules, readonly [file: string, title: string]>> = {
  progress: ['unit/core/rollout/fast-plan', 'the fast plan is valid and takes minutes at any size'],
  hasStages: ['unit/core/rollout/plan', 'a plan file overrides individual preset values'],
  hasFixStages: [
    'unit/core/rollout/fast-plan',
    'a small fleet completes a release that fixes the one it runs'
  ],
  awaitsEveryMember: ['unit/core/rollout/plan', 'a plan file overrides individual preset values'],
  skipsBakes: ['unit/core/rollout/plan', 'a plan file overrides individual preset values'],
  measuredPassEndsBake: [
    'unit/core/rollout/mode-rules',
    'a measured pass ends the bake of a node only in a paced plan'
  ],
  checksReportCount: [
    'unit/core/rollout/mode-rules',
    'a node that lacks the reports of an earlier stage does not decide, unless reports are rare'
  ],
  holdsForMoreEvidence: [
    'unit/core/rollout/plan-fields',
    'a release waits for its start time and stops blocking the queue at its end time'
  ],
  skipsOptionalShadow: [
    'unit/publisher/sim/wake-planner',
    'a node that was idle does not report its shadow run again'
  ],
  endsEarlierRollouts: [
    'e2e/rollout/hotfix',
    'a hotfix leaves the outcomes that its author knew as they are'
  ],
  turnBy: [
    'unit/core/rollout/health',
    'a node that keeps restarting reports no success until it has stayed up'
  ],
  admitsEveryNode: [
    'unit/core/rollout/mode-rules',
    'a rollback reaches every installation without waiting for a result'
  ],
  needsFirstSuccess: [
    'unit/core/rollout/mode-rules',
    'a hotfix runs on one node for 15 seconds, and a rollback starts on half of them'
  ],
  upgradesByHalves: [
    'unit/core/rollout/plan',
    'widths of plan small: one until three are good, two until five, then quarters'
  ],
  growsWithSuccesses: [
    'unit/core/rollout/auto-plan',
    'urgent takes two steps on three nodes, also without traffic'
  ],
  hasBriefTurns: [
    'unit/core/rollout/mode-rules',
    'the turns of a rollback are spread over seconds'
  ],
  spreadsFollowers: [
    'unit/core/rollout/follower-spread',
    'few followers are not spread, and a hotfix or a rollback takes five minutes at most'
  ],
  anyPeerConfirmsTurn: [
    'unit/core/rollout/mode-rules',
    'a peer that does not answer delays a release, but not a rollback'
  ],
  presenceConfirmsTurn: [
    'unit/core/rollout/auto-plan',
    'without traffic, a small plan spends its wait on the first node'
  ],
  shadowsEarly: [
    'unit/core/rollout/auto-plan',
    'without traffic, a small plan spends its wait on the first node'
  ],
  heldNodesGoLast: [
    'unit/core/rollout/mode-rules',
    'a held node moves to the end of a paced queue'
  ],
  delaysHeavyNodes: [
    'unit/core/rollout/mode-rules',
    'a node with much of the traffic waits for a later stage, which a queue does not have'
  ],
  claimsPlace: [
    'unit/core/rollout/intermittent-plan',
    'a node that hears of it late joins the stage that is open'
  ],
  hasQuietPeriod: [
    'e2e/rollout/returning-node',
    'S45 after nine days offline a node reports only after two censuses'
  ],
  hasBaseline: [
    'unit/daemon/node/baseline-restart',
    'a control enrols in its journal before it restarts, and keeps its version'
  ],
  enrolsBaseline: [
    'unit/core/rollout/control-restart',
    'a hold, pin, window or pause prevents the restart'
  ],
  earlySuccessBy: [
    'unit/core/rollout/auto-plan',
    'urgent takes two steps on three nodes, also without traffic'
  ],
  provesFirstNode: [
    'unit/core/rollout/mode-rules',
    'a hotfix runs on one node for 15 seconds, and a rollback starts on half of them'
  ],
  earlyResultSeq: [
    'unit/core/rollout/auto-plan',
    'urgent takes two steps on three nodes, also without traffic'
  ],
  firstReportSeq: [
    'unit/core/rollout/auto-plan',
    'without traffic, a small plan spends its wait on the first node'
  ],
  successCloses: [
    'unit/core/rollout/auto-plan',
    'without traffic, a small plan spends its wait on the first node'
  ],
  awaitsAnalysis: ['unit/daemon/node/verify', 'a hotfix succeeds only once it has passed'],
  hasEarlyResults: [
    'unit/core/rollout/auto-plan',
    'urgent takes two steps on three nodes, also without traffic'
  ],
  watchesAfterPass: [
    'unit/core/rollout/analysis/pace',
    'a long outage during the watch does not blame the release'
  ],
  comparesAcrossRuns: [
    'integration/cli/publish/installations',
    'a release for installations is reviewed as one, and is not limited to those that were seen'
  ],
  storesReports: [
    'unit/core/rollout/mode-rules',
    'reports outlast a restart only if their authors are rarely online'
  ],
  waivesCertificateAge: [
    'unit/core/rollout/votes',
    'S60 only established members with voting rights count, once each'
  ],
  alwaysRetries: [
    'unit/core/rollout/small-plan',
    'S112 a crash reaches one node: one retry, then the fleet halts'
  ],
  retriesSoon: [
    'unit/core/rollout/mode-rules',
    'a hotfix is tried again after 20 seconds, and another release later'
  ],
  retriesAfterOthersFailed: [
    'unit/core/rollout/late-halt',
    'two unrelated crashes among twenty nodes are retried and do not halt'
  ],
  toleratesFailures: [
    'unit/core/rollout/mode-rules',
    'a paced queue completes although its last node has failed'
  ],
  discountsRareFailures: [
    'unit/core/rollout/late-halt',
    'a node keeps its last report for a late regression, even with short checkpoints'
  ],
  haltsOnFailureRate: [
    'unit/core/rollout/mode-rules',
    'a few failures halt a rollback, which has no old version to compare with'
  ],
  holdsOnDoubts: [
    'unit/core/rollout/intermittent-plan',
    'worse metrics hold the rollout, and a widen accepts them'
  ],
  holdDelaysFirstInstall: [
    'unit/core/rollout/mode-rules',
    'a new installation does not take a release that a report holds, however old it is'
  ],
  holdsForSigners: [
    'unit/core/rollout/open-hold',
    'a plan that was signed without the extension keeps its time limit'
  ],
  doubtsOutlastAge: [
    'unit/core/rollout/mode-rules',
    'in an open network, age completes a doubted release only without a lasting hold'
  ],
  rollsBackAtAnyShare: [
    'unit/core/rollout/auto-plan',
    'without traffic, failures after the completion still roll the fleet back'
  ],
  oneVerdictHalts: [
    'unit/core/rollout/mode-rules',
    'the verdict of one member halts a queue, but not a staged plan'
  ],
  oneVerdictHaltsLate: [
    'unit/core/rollout/mode-rules',
    'the verdict of one member halts a completed queue only if it is paced'
  ],
  haltReplacesCompletion: [
    'unit/core/rollout/late-halt',
    'a regression confirmed after completion rolls a small fleet back'
  ],
  needsSeveralVoters: [
    'unit/core/rollout/mode-rules',
    'a node of a large fleet does not take the outcome from a single voter'
  ],
  skipsPreInstallChecks: [
    'unit/daemon/node/rollback-checks',
    'a rollback skips the shadow run that another release gets'
  ],
  waitsForVariables: [
    'e2e/histories/variables',
    'a release waits for a change of variables that is being tried'
  ],
  endsPreviousTrial: [
    'unit/daemon/node/fast-plan',
    'a fast or paced release ends the trial of a completed one'
  ],
  shortensTimers: [
    'unit/daemon/node/fast-plan',
    'plan fast keeps the checks that the signers or the operator ask for'
  ],
  unreportedSpreadMs: [
    'unit/core/rollout/progress/mirror-only',
    'a plan for one node that is explicit, or names the node, is not delayed'
  ],
  suitsRareRuns: [
    'integration/cli/publish/installations',
    'a release for installations is reviewed as one, and is not limited to those that were seen'
  ],
  sizedByOnlineNodes: [
    'integration/cli/publish/installations',
    'a release for installations is reviewed as one, and is not limited to those that were seen'
  ],
  rollbackPreset: [
    'integration/cli/publish/installations',
    'a rollback keeps the plan for installations, even if no peer can be asked'
  ],
  knowsMembers: [
    'unit/core/rollout/open-hold',
    'the advice names the key to exclude, and repeats earlier exclusions'
  ],
  trustsSuccesses: [
    'unit/core/rollout/auto-plan',
    'without traffic, an open network keeps its steps'
  ],
  trustsMeasurements: [
    'unit/core/rollout/progress/resource-hold',
    'a worker without traffic holds a named preset too'
  ],
  reportsCanHalt: [
    'unit/core/rollout/small-plan',
    'S61 in open membership two failures hold and never halt'
  ],
  reportsCanStall: [
    'unit/core/rollout/small-plan',
    'S61 in open membership two failures hold and never halt'
  ],
  reportsEndOlderRollouts: [
    'unit/core/rollout/mode-rules',
    'a report on a newer release ends a rollout, unless anyone could have written it'
  ],
  holdsExpire: [
    'unit/core/rollout/open-hold',
    'a plan that was signed without the extension keeps its time limit'
  ],
  hasVerdicts: [
    'unit/daemon/node/first-install-sources',
    'a completed release is preferred to one in its rollout'
  ],
  votesAreBinding: [
    'unit/core/rollout/votes',
    'S61 in an open network a vote can only delay a release'
  ],
  waitsWhenFull: [
    'unit/core/rollout/mode-rules',
    'a node without room for reports waits, unless anyone could have filled it'
  ],
  endsBakeEarly: ['unit/core/rollout/min-age', 'if all nodes wait, they still upgrade in stages'],
  followsFirstNode: [
    'unit/core/rollout/auto-plan',
    'urgent takes two steps on three nodes, also without traffic'
  ],
  haltsOnSecondFailure: [
    'unit/core/rollout/small-plan',
    'S112 a halt rolls back the canaries even beyond 10 % exposure'
  ],
  haltsAfterCompletion: [
    'unit/core/rollout/late-halt',
    'a node keeps its last report for a late regression, even with short checkpoints'
  ]
}
