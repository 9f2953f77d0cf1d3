/** Faults that only a network with followers, an open one or a dishonest member can show. */
import type { HardStep } from '../../support/histories/hardships.ts'
import type { Mutant } from './mutant.ts'

const crashes = (step?: HardStep): boolean => step?.tag === 'release' && step.quality === 'crash'

export const networkMutants: Readonly<Record<string, Mutant>> = {
  'widen-accepts-all': {
    description: 'in an open network, a widen accepts later failures too',
    edits: [['core/rollout/state/failures.js', 'isWidenedToAll(trustState, facts.id)', 'true']],
    network: 'open',
    suits: ({ servers, isStaged, steps: [first, second] }) =>
      servers >= 3 && !isStaged && crashes(first) && second?.tag === 'widen'
  },
  'lasting-halt': {
    description: "one member's halt never expires",
    edits: [
      [
        'core/rollout/outcome/verdicts.js',
        'const halt = loneHalt(input, facts)',
        'const halt = null'
      ]
    ],
    search: 'lies'
  },
  'lone-completion': {
    description: "one member's completion outweighs the members that still follow the rollout",
    edits: [['core/rollout/outcome/sources.js', 'Math.max(1, followers.length)', '1']],
    search: 'lies'
  },
  'open-newcomer': {
    description: 'a new node of an open network ignores the release in service',
    edits: [
      ['core/rollout/outcome/sources.js', 'isCompletedByMajority(input, facts) ?', 'false ?'],
      ['core/rollout/outcome/sources.js', '2 * users.length <= running.length', 'true']
    ],
    network: 'open',
    suits: ({ steps }) =>
      /good,(widen,)?silence,(join|replace-all)/.test(
        steps.map((step) => ('quality' in step ? step.quality : step.tag)).join()
      )
  },
  'followers-together': {
    description: 'the delay of followers passes during a pause, so they all begin at its end',
    edits: [
      ['core/rollout/decide/follower-turn.js', 'startMs + nowMs - (stoppedMs ?? nowMs)', 'startMs']
    ],
    search: 'followers'
  },
  'followers-forgotten': {
    description: 'a follower that restarts forgets how many followers there are',
    edits: [['core/rollout/decide/follower-turn.js', 'stored?.followers ?? 0', '0']],
    search: 'followers'
  },
  'follower-first': {
    description: 'followers upgrade beside the first members',
    edits: [
      ['core/rollout/stages/upgrade-turn.js', 'done > failed ? run.stage - 1 : 0', 'run.stage'],
      ['core/rollout/stages/upgrade-turn.js', '!awaitsTester(context, run)', 'true']
    ],
    network: 'public',
    suits: ({ isStaged, steps: [first] }) => isStaged && crashes(first)
  }
}
