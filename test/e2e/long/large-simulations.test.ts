// Simulates a good and a bad release in fleets of thousands.
import test from 'brittle'
import {
  crash,
  longTimeout,
  quickStandard,
  replay,
  seedFor,
  createSimulation
} from '../../support/publisher/simulation.ts'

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

test('S68 a fivefold failure rate reaches at most 10 % of 10,000 nodes', longTimeout, (t) => {
  const seed = seedFor(1)
  const result = createSimulation({ seed, nodes: 10_000, effect: crash(5) }).run()
  t.is(result.ending, 'halted', replay(seed))
  t.ok(result.exposed * 10 <= result.nodes, `${result.exposed} exposed; ${replay(seed)}`)
  t.is(result.upgraded, 0, `all rolled back; ${replay(seed)}`)
  const halt = result.moments.at(-1)
  t.ok(halt !== undefined && halt.e >= 100, `evidence ${halt?.e}; ${replay(seed)}`)
})
