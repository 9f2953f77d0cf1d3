/** For each rule of `modes.ts`, a test that fails if the rule is inverted. */
import type { Rules } from '../../../lib/core/evidence/modes.ts'

export const ruleTests: Readonly<Record<keyof Rules, readonly [file: string, title: string]>> = {
  turnBy: [
    'unit/core/rollout/health',
    'a node that keeps restarting reports no success until it has stayed up'
  ],
  hasStages: ['unit/core/rollout/plan', 'a plan file overrides individual preset values'],
  isIntermittent: [
    'unit/core/rollout/intermittent-plan',
    'a node that hears of it late joins the stage that is open'
  ],
  isPaced: [
    'unit/core/rollout/auto-plan',
    'urgent takes two steps on three nodes, also without traffic'
  ],
  isWatched: ['unit/core/rollout/late-halt', 'every plan halts after its completion'],
  isPacedQueue: [
    'unit/core/rollout/auto-plan',
    'without traffic, a small plan spends its wait on the first node'
  ],
  isImmediate: ['unit/core/rollout/mode-rules', 'the turns of a rollback are spread over seconds'],
  widensEarly: ['unit/core/rollout/mode-rules', 'a held node moves to the end of a paced queue'],
  isHotfix: [
    'unit/core/rollout/mode-rules',
    'a hotfix runs on one node for 15 seconds, and a rollback starts on half of them'
  ],
  isFast: [
    'unit/daemon/node/fast-plan',
    'plan fast keeps the checks that the signers or the operator ask for'
  ],
  needsFirstSuccess: [
    'unit/core/rollout/mode-rules',
    'a hotfix runs on one node for 15 seconds, and a rollback starts on half of them'
  ],
  shadowsEarly: [
    'unit/core/rollout/auto-plan',
    'without traffic, a small plan spends its wait on the first node'
  ],
  blocksForSigners: [
    'unit/core/rollout/open-hold',
    'a plan that was signed without the extension keeps its time limit'
  ],
  unreportedSpreadMs: [
    'unit/core/rollout/progress/mirror-only',
    'if nobody reports, mirror nodes install a release at different times'
  ],
  knowsMembers: [
    'unit/core/rollout/open-hold',
    'the advice names the key to exclude, and repeats earlier exclusions'
  ],
  trustsReports: [
    'unit/core/rollout/small-plan',
    'S61 in open membership two failures hold and never halt'
  ],
  widensOnPasses: [
    'unit/core/rollout/small-plan',
    'S112 a halt rolls back the canaries even beyond 10 % exposure'
  ],
  haltsAfterCompletion: [
    'unit/core/rollout/late-halt',
    'a node keeps its last report for a late regression, even with short checkpoints'
  ]
}
