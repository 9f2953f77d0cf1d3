// Simulates how plans contain bad releases in fleets of different sizes.
import test from 'brittle'
import {
  crash,
  longTimeout,
  planFor,
  replay,
  seedFor,
  createSimulation
} from '../../support/publisher/simulation.ts'

test(
  'S68 a crash on every node is halted in the first stage, whatever the size',
  longTimeout,
  (t) => {
    for (const nodes of [100, 500, 2_000]) {
      const seed = seedFor(nodes)
      const result = createSimulation({ seed, nodes, effect: crash(100) }).run()
      const where = `${nodes} nodes; ${replay(seed)}`
      t.is(result.ending, 'halted', where)
      t.is(result.stage, 1, where)
      // The size of the 5 % first stage is random.
      const drawn = nodes * 0.05
      t.ok(result.exposed <= drawn + 3.5 * Math.sqrt(drawn), `${result.exposed} of ${where}`)
      t.is(result.upgraded, 0, where)
    }
  }
)

test('S68 a fleet of twenty loses at most two nodes to a crash', (t) => {
  for (let i = 1; i <= 20; i++) {
    const seed = seedFor(i)
    const result = createSimulation({ seed, nodes: 20, effect: crash(100) }).run()
    t.is(result.ending, 'halted', replay(seed))
    t.ok(result.exposed <= 2, `${result.exposed} exposed; ${replay(seed)}`)
  }
})

test('a fleet of twenty completes without a failure, whatever the draw', (t) => {
  for (let i = 1; i <= 10; i++) {
    const seed = seedFor(i)
    const result = createSimulation({ seed, nodes: 20, basePpm: 0 }).run()
    t.is(result.ending, 'completed', replay(seed))
    t.is(result.upgraded, 20, replay(seed))
  }
})

test('a single node completes its own rollout', (t) => {
  const seed = seedFor(1)
  t.is(createSimulation({ seed, nodes: 1, basePpm: 0 }).run().ending, 'completed', replay(seed))
})

test('a rollout still running at the time limit is unfinished', (t) => {
  const seed = seedFor(1)
  const result = createSimulation({
    seed,
    nodes: 300,
    policy: planFor(300),
    limitMs: 3_600_000
  }).run()
  t.is(result.ending, 'unfinished', replay(seed))
})

test('S63 a partitioned fleet halts a crashing release in the first stage', longTimeout, (t) => {
  const seed = seedFor(5)
  const partition = { sharePpm: 500_000, fromMs: 0, forMs: 3 * 3_600_000 }
  const result = createSimulation({ seed, nodes: 200, effect: crash(100), partition }).run()
  t.is(result.ending, 'halted', replay(seed))
  t.is(result.stage, 1, replay(seed))
  t.ok(result.exposed <= 20, `${result.exposed} of 200 started it; ${replay(seed)}`)
})

test('a stage that is nearly empty by chance does not stall', longTimeout, (t) => {
  // the second stage expects ten of these 200 nodes and has two
  const result = createSimulation({ seed: 94, nodes: 200, basePpm: 0 }).run()
  t.is(result.ending, 'completed')
  t.ok(result.endedMs < 24 * 3_600_000, `${result.endedMs / 3_600_000} h, not a week`)
})
