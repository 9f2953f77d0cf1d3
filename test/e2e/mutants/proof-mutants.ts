/** Faults in what completes a rollout, and in the limit on exposed members. */
import type { Mutant } from './mutant.ts'

const unreported = [
  'core/rollout/reporting/out-of-turn.js',
  '!hasUpgraded(context)',
  'true'
] as const
const exposed = 'core/rollout/progress/exposed-members.js'

export const proofMutants: Readonly<Record<string, Mutant>> = {
  'applied-is-proof': {
    description: 'a release that every member has applied counts as their first install',
    edits: [unreported, ['core/rollout/outcome/proof.js', ' && node.previous === null', '']],
    search: 'proof'
  },
  'applied-never-counts': {
    description: 'the result after apply --now does not count although no other member is left',
    edits: [unreported],
    search: 'proof'
  },
  'exposure-unlimited': {
    description: 'a timer admits further members while the canaries have no result',
    edits: [[exposed, '!limitsExposure(context)', 'true']],
    search: 'proof'
  }
}
