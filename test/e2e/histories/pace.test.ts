/** How long real nodes take with default timers, and what they do while they wait. */
import test from 'brittle'
import { HOUR, SECOND } from '../../../lib/core/base/units.ts'
import { durationMs } from '../../../lib/core/rollout/plan/duration.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import type { Flaw } from '../../support/histories/hardships.ts'
import { play } from '../../support/histories/world.ts'

async function release(servers: number, traffic: number, quality: Flaw, hasShadows = true) {
  const fleet = { seed: 1, servers, hasSeeder: true, traffic, isStaged: false, hasShadows }
  const { violation, trace } = await play({
    ...fleet,
    steps: [
      { tag: 'release-flawed', quality, afterMs: 0 },
      { tag: 'heal', afterMs: HOUR / 2 }
    ]
  })
  const startMin = parseFloat(trace.find((line) => line.includes('release-flawed'))!)
  /** The seconds after the release at which the matching lines were logged. */
  const times = (pattern: RegExp) =>
    trace.filter((line) => pattern.test(line)).map((line) => 60 * (parseFloat(line) - startMin))
  return { violation: violation?.message, times }
}

test('a good release takes the time that the review estimates', async (t) => {
  const fleets = [
    [1, 10, 4],
    [3, 10, 6],
    [10, 10, 8],
    [3, 1, 14],
    [3, 0.08, 17],
    [1, 0, 10],
    [3, 0, 14]
  ] as const
  for (const [servers, traffic, limitMin] of fleets) {
    const { violation, times } = await release(servers, traffic, 'good')
    const took = Math.max(...times(/rollout 2 completed/))
    const estimate = durationMs(compilePlan('auto', { nodes: servers }), [traffic]) / SECOND
    const text = `${servers} servers at ${traffic} a second took ${took} s, estimated ${estimate}`
    t.is(violation, undefined)
    t.ok(took <= 60 * limitMin && Math.abs(took - estimate) < estimate / 5, text)
  }
})

test('each step does its shadow runs once, while the step before it is measured', async (t) => {
  const { times } = await release(10, 10, 'good')
  const [shadows, starts] = [times(/shadows 2/), times(/starts 2/)]
  t.alike([shadows.length, starts.length], [10, 10])
  t.ok(shadows[0]! < 30 && shadows[1]! >= starts[0]!, 'the first runs alone')
  t.ok(shadows[4]! + 60 < starts[1]! && shadows[5]! >= starts[1]!, 'then four')
  t.ok(starts[1]! - starts[0]! < 150 && shadows[9]! + 60 < starts[5]!)
})

test('without a shadow run, the first server starts as soon as all have joined', async (t) => {
  for (const servers of [1, 3]) {
    const [first = Infinity, second = Infinity] = (await release(servers, 10, 'good', false)).times(
      /starts 2/
    )
    t.ok(first < 40 && second > first + 110, `${first} and ${second} s`)
  }
})

test('a release that fails its early shadow run halts as it would in its turn', async (t) => {
  const { violation, times } = await release(3, 10, 'crash')
  t.is(violation, undefined)
  t.alike([times(/shadows 2/).length, times(/starts 2/)], [2, []])
  t.is(times(/halted 2/).length, 3)
})
