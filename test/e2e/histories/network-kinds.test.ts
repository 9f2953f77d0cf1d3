/** A sample of the histories with followers, and in an open network. `npm run suite -- histories` plays hundreds. */
import test from 'brittle'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { drawHistoryIn } from '../../support/histories/hardships.ts'
import { play } from '../../support/histories/world.ts'

const timeout = 5 * MINUTE

for (const [kind, seed, states] of [
  ['public', 6, ['a follower upgrades', '--wait: halted']],
  ['open', 11, ['a widen accepts a crash', 'first install with a release in service']]
] as const) {
  test(`the rules hold in a history of the kind ${kind}`, { timeout }, async (t) => {
    const { violation, reached } = await play(drawHistoryIn(kind, seed))
    t.is(violation?.message, undefined, `npm run suite -- histories --${kind} --seed ${seed}`)
    for (const state of states) t.ok(reached.has(state), state)
  })
}

test(
  'an open network passes over a node that is off, and outlives its nodes',
  { timeout },
  async (t) => {
    const fleet = {
      seed: 3,
      servers: 3,
      hasSeeder: true,
      traffic: 10,
      isStaged: false,
      isOpen: true
    }
    const { violation, trace } = await play({
      ...fleet,
      steps: [
        { tag: 'release', quality: 'good', via: 'laptop', startMs: SECOND, afterMs: 0 },
        { tag: 'leave', pick: 0, canary: false, afterMs: 70 * SECOND },
        { tag: 'lose-site', afterMs: 12 * MINUTE }
      ]
    })
    const [before = '', after = ''] = trace.join('\n').split('lose-site')
    t.is(violation?.message, undefined)
    t.ok(before.includes('rollout 2 completed'))
    t.alike(after.match(/(?<= starts )\d+/g), ['2', '2'])
  }
)
