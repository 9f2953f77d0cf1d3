/** Faults in the order of authority, one or more for each rule of the incidents. */
import type { Mutant } from './mutant.ts'

const rows = 'core/blame/analysis-rows.js'

export const incidentMutants: Readonly<Record<string, Mutant>> = {
  'command-waits': {
    description: 'a node waits for the old version despite widen --all or resume',
    edits: [['daemon/node/operator/signer-commands.js', 'of fresh)', 'of [])']],
    search: 'incidents'
  },
  'rollback-undone': {
    description: 'a measurement returns a node to the version that the signers have rejected',
    edits: [[rows, "isRollback: true, oldVersion: ['untested', 'untestable']", 'signal: []']],
    search: 'incidents'
  },
  'rollback-slower': {
    description: 'a rollback is blamed for lacking the routes or the speed of the rejected version',
    edits: [[rows, "['idle', 'refusals', 'latency', 'new-paths', ...blockingSignals]", "'idle'"]],
    search: 'incidents'
  },
  'resume-exposes': {
    description: 'after a resume, a node that does its shadow run takes itself for a canary',
    edits: [
      ['core/rollout/decide/choose-action.js', 'busyWith !== undefined &&', 'false &&'],
      // Otherwise it would still stop before its handover, because another canary runs the release.
      [
        'core/rollout/stages/upgrade-turn.js',
        '|| !needsFirstSuccess',
        '|| !needsFirstSuccess || facts.rollout.resume > 0'
      ],
      [
        'core/rollout/stages/upgrade-turn.js',
        'return hasOtherCanary(context, run) ||',
        'return (run.resume === 0 && hasOtherCanary(context, run)) ||'
      ]
    ],
    search: 'incidents'
  },
  'returns-beside-replacement': {
    description: 'a canary that was replaced during its absence keeps the unproven release',
    edits: [['daemon/node/cutover-events.js', '!hasOtherCanary ||', 'true ||']],
    search: 'incidents'
  },
  'stays-on-broken-old': {
    description: 'after an outage, a node waits on an old version that a migration has broken',
    edits: [['core/blame/attempts.js', 'mayHaveBrokenOld: true', 'signal: []']],
    search: 'incidents'
  }
}
