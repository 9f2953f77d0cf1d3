/** Faults in the order of authority, one or more for each rule of the incidents. */
import type { Mutant } from './mutant.ts'

export const incidentMutants: Readonly<Record<string, Mutant>> = {
  'resume-exposes': {
    description: 'after a resume, a node that does its shadow run takes itself for a canary',
    edits: [['core/rollout/decide/choose-action.js', 'busyWith !== undefined &&', 'false &&']],
    search: 'incidents'
  }
}
