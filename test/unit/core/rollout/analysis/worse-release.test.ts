/** A worse release never fares better, and good releases pass beside the same failures. */
import test from 'brittle'
import { MINUTE, SECOND } from '../../../../../lib/core/base/units.ts'
import { AnalysedNode, route } from '../../../../support/core/analysis.ts'
import {
  playBadReleases,
  playEndlessPolls,
  playLateRise,
  playPartialOutage,
  playUsualErrors,
  playRareHangs,
  playScatteredErrors
} from '../../../../support/core/failure-shares.ts'
import { seedFor } from '../../../../support/publisher/simulation.ts'
import { firstSeeds } from '../../../../support/seeds.ts'

const seeds = Array.from({ length: 300 }, (_, index) => seedFor(1) + index)

const counterexamples = (count: number, play: (seed: number) => string | null) =>
  firstSeeds(count, seeds).flatMap((seed) => play(seed) ?? [])

test('a release that fails more requests is stopped at least as often, and as soon', (t) => {
  t.alike(counterexamples(24, playBadReleases), [])
})

test('so is a rollback, and so is a change of variables', (t) => {
  for (const change of ['rollback', 'variables'] as const)
    t.alike(
      counterexamples(24, (seed) => playBadReleases(seed, change)),
      []
    )
})

test('the inputs of earlier counterexamples keep the rule', (t) => {
  t.is(playBadReleases(102), null, 'a page that never answers, without a baseline')
  t.is(playBadReleases(153, 'variables'), null, 'a share of 4xx that prolongs the warm-up')
  t.is(playBadReleases(267, 'variables'), null, 'new values on a quiet app')
  t.is(playRareHangs(73), null, 'failures that shorten the windows of the watch')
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

test('a route on which one request in eight hangs is found under every plan', (t) => {
  t.alike(counterexamples(4, playRareHangs), [])
})

test('so are errors that are scattered over many new paths', (t) => {
  t.alike(counterexamples(6, playScatteredErrors), [])
})

test('long polls are no requests that hang, even without a baseline', (t) => {
  const waiting = { routes: { 'GET /events': route(0, 40, { unanswered: 10 }) } }
  const answered = { routes: { 'GET /events': route(10, 40, { late: 10 }) } }
  const node = new AnalysedNode({ isPaced: true }).upgrade()
  for (let round = 0; round < 10; round++)
    node.serve(waiting, round === 0 ? MINUTE : 5 * MINUTE).serve(answered, 10 * SECOND)
  t.is(node.analysis.state, 'not-measured')
  const { view } = new AnalysedNode({ isPaced: true }).upgrade().serve(waiting, 3 * MINUTE)
  t.alike([view.state, view.signal], ['regressed', 'unanswered requests'])
})

test('without a baseline, a path that never answers on either version does not fail a good release', (t) => {
  t.alike(counterexamples(9, playEndlessPolls), [])
})

const answering = (failures: number) => ({
  routes: { 'GET /auth': route(0, 40, { failures, refusals: 100 - failures }) }
})

const stateAfterRefusals = (failures: number) =>
  new AnalysedNode({ isPaced: true })
    .serve(answering(0), 20 * MINUTE)
    .upgrade()
    .serve(answering(failures), 15 * MINUTE).analysis.state

test('server errors count where the old version rightly gave a 4xx or no content', (t) => {
  const states = [0, 10, 40, 100].map(stateAfterRefusals)
  t.alike(states, ['not-measured', 'regressed', 'regressed', 'regressed'])
})
