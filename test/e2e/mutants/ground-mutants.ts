/** One fault for each ground of the switch rule. A new ground does not compile until it has one. */
import type { Ground } from '../../../lib/core/grounds/switch-rule.ts'
import type { Mutant, Selector } from './mutant.ts'

const rule = 'core/grounds/switch-rule.js'
const facts = 'core/rollout/decide/turn.js'
const waits = 'group === null && awaits !== null'

const beginsWithCrash: Selector = ({ servers, steps: [first] }) =>
  servers > 2 && first?.tag === 'release' && first.quality === 'crash'

const byGround: Readonly<Record<Ground, Mutant>> = {
  'first-install': {
    description: 'a node without a previous version counts as one without an app',
    edits: [[facts, 'input.node.running === null', 'input.node.previous === null']],
    suits: beginsWithCrash
  },
  turn: {
    description: 'a member does not wait for its turn',
    edits: [[rule, waits, `${waits} && node !== 'member'`]],
    suits: beginsWithCrash
  },
  'broken-first': {
    description: 'the broken members do not wait for the first of them',
    edits: [[rule, waits, `${waits} && node !== 'broken'`]],
    search: 'delays'
  },
  evidence: {
    description: 'a blocked stage admits all its members',
    edits: [[facts, "needsResult() ? 'needs-result' : 'blocked'", "'needs-result'"]],
    search: 'delays'
  },
  'second-attempt': {
    description: 'a member that has only enrolled counts as having tried the release',
    edits: [
      ['core/rollout/progress/own-attempt.js', '|| hasStartedHere(context)', '|| true'],
      ['core/rollout/stages/upgrade-turn.js', ' && !hasWithdrawn(run)', '']
    ],
    search: 'delays'
  },
  follower: {
    description: 'a follower does not wait for the members',
    edits: [[rule, waits, `${waits} && node !== 'follower'`]],
    network: 'public',
    suits: beginsWithCrash
  },
  completed: {
    description: 'a release whose rollout has not begun counts as completed',
    edits: [
      [
        'core/rollout/eligibility/intermediate-release.js',
        "rolloutStatus(input, facts) === 'completed'",
        "['completed', 'new'].includes(rolloutStatus(input, facts))"
      ]
    ],
    suits: ({ servers, steps: [first, second] }) =>
      servers > 1 &&
      first?.tag === 'release' &&
      second?.tag === 'release' &&
      second.afterMs < 60_000
  },
  command: {
    description: 'an approval with apply counts as apply --now',
    edits: [[facts, 'input.self.appliedNow', 'input.self.applied']],
    search: 'delays'
  },
  repair: {
    description: 'every member of a cluster upgrades as if it were failing',
    edits: [[facts, 'node.blocksGroup !== true', 'node.hasGroup !== true']],
    suits: ({ cluster, steps: [first] }) =>
      cluster?.maxUnavailable === 1 && first?.tag === 'release-with' && first.trait === 'harmful',
    needsCluster: true
  },
  rollback: {
    description: 'a node goes back to a version that cannot read its data',
    edits: [[rule, 'next.isBarred && !next.isAppDown', 'false']],
    search: 'formats'
  },
  return: {
    description: 'a node never returns from an old version that cannot start',
    edits: [[rule, 'next.isForbidden ||', "next.to === 'left' || next.isForbidden ||"]],
    search: 'incidents'
  },
  restore: {
    description: 'a node without a previous version stays on an aborted release',
    edits: [[rule, "allow('restore')", "refuse('rollout')"]],
    search: 'delays'
  }
}

export const groundMutants: Readonly<Record<string, Mutant>> = Object.fromEntries(
  Object.entries(byGround).map(([ground, mutant]) => [`ground-${ground}`, mutant])
)
