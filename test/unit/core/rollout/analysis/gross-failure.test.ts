/** Shares of errors near the limit of a gross failure, and apps on which errors are usual or requests rare. */
import test from 'brittle'
import { HOUR, MINUTE } from '../../../../../lib/core/base/units.ts'
import { Draws, type Build, type Traffic } from '../../../../support/core/client-traffic.ts'
import { ServingNode } from '../../../../support/core/serving-node.ts'
import { seedFor } from '../../../../support/publisher/simulation.ts'
import { firstSeeds } from '../../../../support/seeds.ts'

interface App {
  readonly perSecond: number
  /** The shares of requests that fail on both versions, and on the release. */
  readonly usual?: number
  readonly broken?: number
  /** The requests a second of a crawler that arrives with the release, and meets an old bug. */
  readonly crawled?: number
}

const seeds = Array.from({ length: 500 }, (_, index) => seedFor(1) + index)
const always = { fromMs: -Infinity, toMs: Infinity }
const inService: Build = { name: 'in service', repairs: [], breaks: {}, hasNewPage: false }

function play(seed: number, { perSecond, usual = 0, broken = 0, crawled = 0 }: App): ServingNode {
  const traffic: Traffic = {
    historyMs: HOUR,
    pages: [{ ...always, path: '/', perSecond, failing: usual }],
    newPage: { ...always, path: '/export', perSecond: 0, failing: 0, isLinked: true },
    incidents: [],
    crawler: { ...always, fromMs: 0, perSecond: crawled, hitsOldBug: true, burstMs: Infinity },
    inService,
    unproven: null,
    release: { ...inService, name: 'release', breaks: { '/': broken } }
  }
  const node = new ServingNode(traffic, seed)
  node.serveUntil(0)
  node.install(traffic.release).serveUntil(3 * HOUR, () => node.isFinished)
  return node
}

/** Describes each drawn app on which the rule does not hold. */
function counterexamples(draw: (draws: Draws) => App, holds: (node: ServingNode) => boolean) {
  return firstSeeds(40, seeds).flatMap((seed) => {
    const app = draw(new Draws(seed))
    const node = play(seed, app)
    return holds(node) ? [] : [`seed ${seed}: ${JSON.stringify(app)}`, ...node.trace].join('\n')
  })
}

const namesNewPaths = ({ trace }: ServingNode): boolean =>
  trace.some((line) => line.includes('paths that never worked'))

test('errors of working pages are not put down to paths that never worked', (t) => {
  const found = counterexamples(
    ({ oneOf }) => {
      const perSecond = oneOf([0.5, 1, 3])
      return { perSecond, broken: oneOf([0.45, 0.5]), crawled: perSecond * oneOf([0, 0.02]) }
    },
    (node) => node.result === 'failed' && !namesNewPaths(node)
  )
  t.alike(found, [])
})

test("a crawler's errors are not put down to pages that fail as usual", (t) => {
  const found = counterexamples(
    ({ oneOf }) => ({ perSecond: 3, usual: oneOf([0.1, 0.3, 0.4]), crawled: oneOf([1.5, 4]) }),
    ({ result, trace }) => result === 'passed' && /never worked/.test(trace[0] ?? '')
  )
  t.alike(found, [])
})

test('a release that fails as many requests as the old version passes', (t) => {
  const found = counterexamples(
    ({ oneOf }) => ({ perSecond: oneOf([0.5, 1, 3]), usual: oneOf([0.3, 0.4, 0.45]) }),
    ({ result }) => result === 'passed'
  )
  t.alike(found, [])
})

test('a release that fails the rest of those requests goes back within two minutes', (t) => {
  const found = counterexamples(
    ({ oneOf }) => ({ perSecond: oneOf([0.5, 1, 3]), usual: oneOf([0.1, 0.3, 0.4]), broken: 1 }),
    ({ result, switches }) => result === 'failed' && switches[1]!.atMs <= 2 * MINUTE
  )
  t.alike(found, [])
})

test('on a quiet app, the old version does not pass its test because a crawler has paused', (t) => {
  const found = counterexamples(
    ({ oneOf }) => ({ perSecond: oneOf([0.1, 0.2]), crawled: oneOf([0.02, 0.03]) }),
    ({ result }) => result !== 'failed'
  )
  t.alike(found, [])
})
