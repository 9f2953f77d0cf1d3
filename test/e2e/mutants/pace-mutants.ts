/** Faults that let a release move through a cluster too fast. */
import type { Mutant, Selector } from './mutant.ts'

const beginsWithHarm: Selector = ({ steps: [first] }) =>
  first?.tag === 'release-with' && first.trait === 'harmful'

export const paceMutants: Readonly<Record<string, Mutant>> = {
  'harm-unseen': {
    description: 'a canary is not judged by the other members',
    edits: [['daemon/node/stop-guard/canary-watch.js', 'members.includes(key)', 'false']],
    suits: beginsWithHarm,
    needsCluster: true
  },
  'victims-follow': {
    description: 'the members that a canary has taken down take its release as a fix',
    edits: [['core/rollout/decide/turn.js', 'suspectedHarm(context, run)', 'null']],
    suits: beginsWithHarm,
    needsCluster: true
  },
  'stall-unseen': {
    description: 'a healthy member counts as available although it does no work',
    edits: [['core/cutover/guard/stop-guard.js', 'doesNoWork(workOf(key), work, states)', 'false']],
    suits: ({ cluster }) => cluster?.chain?.needsQuorum === false,
    needsCluster: true
  },
  unsettled: {
    description: 'a member counts as available from its first passed probe',
    edits: [['daemon/node/stop-guard/health-timer.js', '30 * SECOND', '0']],
    suits: ({ cluster }) => cluster?.maxUnavailable === 1,
    needsCluster: true
  }
}
