// The simulator is deterministic, and skipping idle nodes does not change its results.
import test from 'brittle'
import { alloc, toHex } from '../../../lib/core/base/bytes.ts'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import { SimClock } from '../../../lib/publisher/sim/tick-scheduler.ts'
import { randomFor, SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { summariseRuns } from '../../../lib/publisher/sim/result.ts'
import {
  crash,
  longTimeout,
  quickStandard,
  replay,
  seedFor,
  createSimulation
} from '../../support/publisher/simulation.ts'

function simulate(seed: number) {
  const evidence: string[] = []
  const onSaid = ({ canonical }: { readonly canonical: Uint8Array }) => {
    evidence.push(toHex(canonical))
  }
  const result = createSimulation({ seed, nodes: 300, effect: crash(20), onSaid }).run()
  return { result, evidence }
}

test('the seed determines the result and all evidence', longTimeout, (t) => {
  const seed = seedFor(7)
  const first = simulate(seed)
  t.alike(simulate(seed), first, replay(seed))
  t.unlike(simulate(seed + 1).result.moments, first.result.moments, replay(seed))
  t.ok(first.evidence.length > 50, `${first.evidence.length} statements were compared`)
})

test('skipping idle nodes gives the same result as evaluating every node', longTimeout, (t) => {
  const policy = quickStandard(100)
  const restarting: Policy = { ...policy, mode: { ...policy.mode, control: 'sham-restart' } }
  const cases = [
    [3, crash(1), policy],
    [4, crash(8), policy],
    [5, { tag: 'restart', addPpm: 20_000 }, restarting]
  ] as const
  for (const [defaultSeed, effect, plan] of cases) {
    const seed = seedFor(defaultSeed)
    const options = { seed, nodes: 100, effect, policy: plan }
    const limitMs = 11 * 3_600_000
    const quick = createSimulation({ ...options, limitMs }).run()
    const whole = createSimulation({ ...options, limitMs, asksAll: true }).run()
    t.ok(
      quick.moments.some(({ exposed }) => exposed > 0),
      'nodes upgraded'
    )
    // The curve is sampled at each evaluation, so it is expected to differ.
    t.alike({ ...quick, curve: [] }, { ...whole, curve: [] }, replay(seed))
  }
})

test('the simulated clock fires timers in order', (t) => {
  const clock = new SimClock(1_000)
  const fired: string[] = []
  const note = (label: string) => () => {
    fired.push(`${label} ${clock.wallMs()} ${clock.steadyMs()}`)
  }
  clock.after(30, note('c'))
  clock.after(10, note('a'))
  clock.after(10, note('b'))
  const cancel = clock.after(20, note('never'))
  cancel()
  cancel()
  clock.after(25, () => clock.after(0, note('nested')))
  t.is(clock.wallMs(), 1_000)
  while (clock.step(1_029));
  t.alike(fired, ['a 1010 10', 'b 1010 10', 'nested 1025 25'])
  t.is(clock.step(1_029), false, 'timers beyond the limit do not fire')
  t.is(clock.step(2_000), true)
  t.is(clock.step(2_000), false, 'nothing is left')
  t.is(clock.wallMs(), 1_030)
  const many = new SimClock(0)
  const order: number[] = []
  for (let i = 0; i < 500; i++) {
    const at = (i * 7_919) % 1_009
    many.after(at, () => order.push(at))
  }
  while (many.step(Infinity));
  t.is(order.length, 500)
  t.alike(
    order,
    order.toSorted((a, b) => a - b)
  )
})

test('random numbers are uniform and depend on the seed', (t) => {
  const random = new SeededRandom(5)
  let sum = 0
  for (let i = 0; i < 10_000; i++) sum += random.next()
  t.ok(sum > 4_800 && sum < 5_200, `mean ${sum / 10_000}`)
  t.alike(new SeededRandom(5).fill(alloc(16)), new SeededRandom(5).fill(alloc(16)))
  t.unlike(new SeededRandom(5).fill(alloc(16)), new SeededRandom(6).fill(alloc(16)))
  let below = 0
  for (let node = 0; node < 100_000; node++) if (randomFor(1, node, 3, 0) < 0.01) below++
  t.ok(below > 850 && below < 1_150, `${below} of 100,000 below 1 %`)
  let both = 0
  for (let node = 0; node < 100_000; node++) {
    if (randomFor(1, node, 3, 0) < 0.1 && randomFor(1, node, 3, 1) < 0.1) both++
  }
  t.ok(both > 850 && both < 1_150, `${both} of 100,000 below 10 % twice: tries are independent`)
})

test('a summary counts endings and takes medians over halted runs', (t) => {
  const seed = seedFor(1)
  const results = [1, 2, 3].map((times) =>
    createSimulation({ seed: seed + times, nodes: 20, effect: crash(times === 1 ? 1 : 100) }).run()
  )
  const { endings, runs, exposedPpm } = summariseRuns(results)
  t.is(runs, 3)
  t.is(endings.halted + endings.completed, 3, replay(seed))
  t.ok(endings.halted >= 2, replay(seed))
  t.ok(exposedPpm !== null && exposedPpm >= 50_000, replay(seed))
  t.is(summariseRuns([]).exposedPpm, null)
})
