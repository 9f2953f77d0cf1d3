/** A worse release never fares better, and good releases pass beside the same failures. */
import test from 'brittle'
import {
  playBadReleases,
  playLateRise,
  playPartialOutage,
  playUsualErrors
} from '../../../../support/core/failure-shares.ts'
import { seedFor } from '../../../../support/publisher/simulation.ts'
import { firstSeeds } from '../../../../support/seeds.ts'

const seeds = Array.from({ length: 300 }, (_, index) => seedFor(1) + index)

const counterexamples = (count: number, play: (seed: number) => string | null) =>
  firstSeeds(count, seeds).flatMap((seed) => play(seed) ?? [])

test('a release that fails more requests is stopped at least as often, and as soon', (t) => {
  t.alike(counterexamples(24, playBadReleases), [])
})

test('a release that fails as many requests as the old version passes, whatever the baseline', (t) => {
  t.alike(counterexamples(40, playUsualErrors), [])
})

test('an outage of any size does not fail a good release', (t) => {
  t.alike(counterexamples(60, playPartialOutage), [])
})

test('the watch finds a small late rise in errors under every plan', (t) => {
  t.alike(counterexamples(6, playLateRise), [])
})
