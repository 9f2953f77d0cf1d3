/** Simulates public and open networks with the default plan and timers. */
import test from 'brittle'
import { HOUR } from '../../../lib/core/base/units.ts'
import { networkRules } from '../../../lib/core/evidence/modes.ts'
import { withLastingBlock } from '../../../lib/core/records/authority/pace-extension.ts'
import { durationMs } from '../../../lib/core/rollout/plan/duration.ts'
import { followersDurationMs } from '../../../lib/core/rollout/plan/follower-spread.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import type { SimulationOptions } from '../../../lib/publisher/sim/options.ts'
import type { SimulationResult } from '../../../lib/publisher/sim/result.ts'
import {
  crash,
  createSimulation,
  longTimeout,
  replay,
  seedFor
} from '../../support/publisher/simulation.ts'

const seed = seedFor(2)
const crashing = { basePpm: 10_000, effect: crash(100) }

function simulate(nodes: number, options: Partial<SimulationOptions>): SimulationResult {
  const plan = compilePlan('auto', { nodes })
  const policy = options.membership === 'open' ? { ...plan, ext: withLastingBlock(plan.ext) } : plan
  return createSimulation({ seed, nodes, policy, basePpm: 0, ...options }).run()
}

test('of 100 members and 10,000 followers, a few members upgrade first', longTimeout, (t) => {
  const { ending, moments, followers } = simulate(100, { followers: 10_000 })
  const second = moments.find(({ stage }) => stage === 2)!
  t.is(ending, 'completed', replay(seed))
  t.ok(second.exposed >= 1 && second.exposed <= 12, `${second.exposed} members in the first stage`)
  t.ok(followers!.firstMs! >= Math.max(HOUR, second.atMs), 'no follower starts during its bake')
  t.is(followers?.upgraded, 10_000)
  t.ok(followers!.peakPerMinute <= 500, `${followers?.peakPerMinute} began in one minute`)
})

test('of 10,000 followers of 6 members, under 5 % begin in any minute', longTimeout, (t) => {
  const { ending, endedMs, followers } = simulate(6, { followers: 10_000 })
  t.alike([ending, followers?.upgraded], ['completed', 10_000], replay(seed))
  t.ok(followers!.peakPerMinute <= 500, `${followers?.peakPerMinute} began in one minute`)
  const promisedMs = followersDurationMs(compilePlan('auto', { nodes: 6 }), 10_000)
  const ratio = (followers!.lastMs! - endedMs) / promisedMs
  t.ok(
    ratio > 0.95 && ratio < 1.01,
    `the last began after ${ratio.toFixed(2)} of the review's time`
  )
})

test(
  'a crashing release reaches about five of those members, and no follower',
  longTimeout,
  (t) => {
    const results = Array.from({ length: 6 }, (_, i) =>
      simulate(100, { ...crashing, seed: seed + i, followers: i === 0 ? 10_000 : 200 })
    )
    for (const { ending, followers } of results)
      t.alike([ending, followers?.exposed], ['halted', 0], replay(seed))
    const mean = results.reduce((sum, { exposed }) => sum + exposed, 0) / results.length
    t.ok(mean >= 3 && mean <= 7, `${mean} members on average`)
  }
)

test('the only member of a first stage tries twice, and halts the release', longTimeout, (t) => {
  const { ending, exposed } = simulate(100, { ...crashing, seed: 7 })
  t.alike([ending, exposed], ['halted', 1])
})

for (const nodes of [6, 51]) {
  test(
    `followers of ${nodes} members change nothing, and sleep without effect`,
    longTimeout,
    (t) => {
      const { followers, moments } = simulate(nodes, { followers: 40 })
      t.alike(moments, simulate(nodes, {}).moments, replay(seed))
      t.alike(simulate(nodes, { followers: 40, asksAll: true }).followers, followers)
    }
  )
}

for (const [nodes, requestRate] of [
  [3, 0],
  [9, 0],
  [9, 10],
  [60, 0]
] as const) {
  test(
    `${nodes} open nodes at ${requestRate} requests a second take the estimated time`,
    longTimeout,
    (t) => {
      const { ending, endedMs } = simulate(nodes, { membership: 'open', requestRate })
      const plan = compilePlan('auto', { nodes })
      const ratio = durationMs(plan, [requestRate], networkRules({ isOpen: true })) / endedMs
      t.is(ending, 'completed', replay(seed))
      t.ok(ratio > 0.8 && ratio < 1.2, `the estimate is ${ratio.toFixed(2)} of the time`)
    }
  )
}
