// Simulates a good release rolling out to a whole fleet.
import test from 'brittle'
import {
  longTimeout,
  quickStandard,
  replay,
  seedFor,
  createSimulation
} from '../../support/sim/simulation.ts'

test('a good release completes on every node that did not fail', longTimeout, (t) => {
  const seed = seedFor(1)
  const simulation = createSimulation({ seed, nodes: 1_200, policy: quickStandard(1_200) })
  const result = simulation.run()
  t.is(result.ending, 'completed', replay(seed))
  const { upgraded, failed } = simulation.headcount()
  t.is(upgraded + failed, result.nodes, replay(seed))
  t.ok(
    result.failed < 40,
    `${result.failed} of 1,200 failed at a base rate of 1 %; ${replay(seed)}`
  )
  const hours = result.endedMs / 3_600_000
  t.ok(hours >= 23 && hours < 30, `${hours} h for a plan of at least 23; ${replay(seed)}`)
  const opened = result.moments.filter(({ phase }) => phase === 'filling')
  t.alike(
    opened.map(({ stage }) => stage),
    Array.from({ length: 18 }, (_, i) => i + 1),
    'each stage runs once, in order'
  )
  const shares = result.moments.map(({ exposed }) => exposed)
  t.alike(
    shares,
    shares.toSorted((a, b) => a - b),
    'the share never shrinks'
  )
})

test('a stage that is nearly empty by chance does not stall', longTimeout, (t) => {
  // the second stage expects ten of these 200 nodes and has two
  const result = createSimulation({ seed: 94, nodes: 200, basePpm: 0 }).run()
  t.is(result.ending, 'completed')
  t.ok(result.endedMs < 24 * 3_600_000, `${result.endedMs / 3_600_000} h, not a week`)
})
