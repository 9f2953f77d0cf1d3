/** A fixed sample of the histories of variables; `npm run suite -- histories` plays more. */
import test from 'brittle'
import { fromText, toText } from '../../../lib/core/base/bytes.ts'
import { MINUTE } from '../../../lib/core/base/units.ts'
import { boxPairFromSeed, seal, unseal } from '../../../lib/core/trust/private/box.ts'
import { withSeededSealing } from '../../support/histories/seeded-sealing.ts'
import {
  playBusyVariables,
  playReleaseAfterChange,
  playVariables,
  playVariablesInOutage
} from '../../support/histories/variables-world.ts'
import { firstSeeds, playsAllSeeds } from '../../support/seeds.ts'

const seeds = firstSeeds(2, [3, 7, 9, 10, 15, 21])
const states = [
  'abort',
  'absence',
  'crash',
  'errors',
  'late',
  'race',
  'replace-all',
  'set-local',
  'unset',
  'crash-loop',
  'tie',
  'late-rival',
  'remove-signer',
  'remove-signer-alone',
  'revoke-all',
  'wait passed',
  'wait failed'
]

test('servers end with the last values that worked', { timeout: 9 * MINUTE }, async (t) => {
  const seen = new Set<string>()
  for (const seed of seeds) {
    const { violation, reached } = await playVariables(seed)
    t.is(violation, null, `npm run suite -- histories --variables --seed ${seed}`)
    for (const state of reached) seen.add(state)
  }
  const missed = states.filter((state) => !seen.has(state))
  if (playsAllSeeds) t.alike(missed, [])
})

test('only an outage earns new values a second attempt, and only for a while', async (t) => {
  for (let seed = 1; seed <= 10; seed++)
    t.is((await playVariablesInOutage(seed)).violation, null, `seed ${seed}`)
})

test('a release waits for a change of variables that is being tried', async (t) => {
  for (const seed of [1, 2]) t.is((await playReleaseAfterChange(seed)).violation, null)
})

test('if the first server is busy, another tries the change, and the first follows', async (t) => {
  const { violation, reached } = await playBusyVariables(1)
  t.is(violation, null)
  t.ok(reached.has('a restart is refused'), 'the restart command does not wait for the hook')
})

test('a seed gives the same history each time', async (t) => {
  t.alike((await playVariables(3)).trace, (await playVariables(3)).trace)
})

test('libsodium opens a box that is sealed with a seeded key', async (t) => {
  const reader = boxPairFromSeed(new Uint8Array(32))
  const sealed = await withSeededSealing(1, async () => seal(fromText('a value'), reader.key))
  t.is(toText(unseal(sealed, reader)!), 'a value')
})
