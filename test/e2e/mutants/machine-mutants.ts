/** Faults in what a node does when its machine goes down, or loses its link. */
import type { Mutant } from './mutant.ts'

const stops = 'core/cutover/edges/unclean-stops.js'
const suspicion = 'core/cutover/edges/suspected-failure.js'

export const machineMutants: Readonly<Record<string, Mutant>> = {
  'trial-counts-downtime': {
    description: 'a trial keeps its deadline over a reboot',
    edits: [['core/cutover/recover.js', 'Math.ceil(nowMs + leftMs)', 'op.deadline']],
    search: 'machines'
  },
  'stays-cut-off': {
    description: 'a node that its release has cut off never tests the old version',
    edits: [['core/rollout/analysis/checks/cut-off.js', 'isLasting: true', 'isLasting: []']],
    search: 'cut-off'
  },
  'cut-off-halts': {
    description: 'whoever controls the link of one node can fail a release for all',
    edits: [['core/blame/attempts.js', "signal: 'cut-off', isRepeat: true", 'signal: []']],
    search: 'cut-off'
  },
  'cut-off-test-repeats': {
    description: 'a node whose link is down keeps switching between both versions',
    edits: [
      ['core/rollout/analysis/checks/cut-off.js', 'wasCutOffOnBoth: true', 'wasCutOffOnBoth: []']
    ],
    search: 'cut-off'
  },
  'reboot-loop': {
    description: 'a machine that keeps going down never tests the old version',
    edits: [[stops, 'isMachineTestDue: isCounted &&', 'isMachineTestDue: false &&']],
    search: 'machines'
  },
  'supply-blames-release': {
    description: 'the old version passes its test although the machine has gone down with it too',
    edits: [
      [stops, '(isTesting && hasGoneDown)', 'false'],
      [suspicion, "healthPeriod?.isWorking === true ? 'works'", "true ? 'works'"]
    ],
    search: 'machines'
  }
}
