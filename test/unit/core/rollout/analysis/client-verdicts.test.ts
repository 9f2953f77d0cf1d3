/** The verdict on a release agrees with what the app's clients see. */
import test from 'brittle'
import { outageRuleNames, playOutages } from '../../../../support/core/client-outages.ts'
import { playClients, ruleNames } from '../../../../support/core/client-verdicts.ts'
import { seedFor } from '../../../../support/publisher/simulation.ts'
import { firstSeeds } from '../../../../support/seeds.ts'

const seeds = Array.from({ length: 2_000 }, (_, index) => seedFor(1) + index)

test('clients would judge each release as the analysis does', { timeout: 900_000 }, (t) => {
  const judged = firstSeeds(100, seeds).map((seed) => {
    const { applied, violation, node } = playClients(seed)
    return { applied, violation: violation && [violation, ...node.trace].join('\n') }
  })
  t.alike(
    judged.flatMap(({ violation }) => violation ?? []),
    []
  )
  const unused = ruleNames.filter((name) => !judged.some(({ applied }) => applied.includes(name)))
  t.alike(unused, [], 'every rule has applied')
})

test('clients meet a gross failure briefly, and at most twice', { timeout: 900_000 }, (t) => {
  const judged = firstSeeds(130, seeds).map((seed) => playOutages(seed))
  t.alike(
    judged.flatMap(({ violation, node }) =>
      violation === null ? [] : [violation, ...node.trace].join('\n')
    ),
    []
  )
  const unused = outageRuleNames.filter((name) =>
    judged.every(({ applied }) => !applied.includes(name))
  )
  t.alike(unused, [], 'every rule has applied')
})

test('a path that always failed, and that only an unproven release served, holds nothing', (t) => {
  t.is(playClients(627).violation, null)
})

test('a failure that returns is found at once, even if under half of some windows fail', (t) => {
  t.is(playOutages(990).violation, null)
})
