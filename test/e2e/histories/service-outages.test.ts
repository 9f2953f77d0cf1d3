/** A sample of `npm run test:outages`, and the outages that hit several trials at once. */
import test from 'brittle'
import { HOUR, SECOND } from '../../../lib/core/base/units.ts'
import {
  drawOutageHistory,
  playOutage,
  type OutageHistory
} from '../../support/histories/outage-history.ts'

const slow = { timeout: 600_000 }

test('an outage fails no good release, and hides no bad release', slow, async (t) => {
  for (const quality of ['good', 'bad'] as const)
    for (let seed = 1; seed <= 4; seed++)
      t.is((await playOutage(drawOutageHistory(seed, quality))).violation, null)
})

test('workers that crash on several nodes during their trials halt nothing', slow, async (t) => {
  const history: OutageHistory = {
    seed: 1,
    servers: 3,
    followers: 0,
    rollout: 'default',
    handover: 'overlap',
    web: 'none',
    worker: 'exit',
    connectMs: 0,
    isWordingKnown: false,
    from: 'second',
    afterMs: 10 * SECOND,
    forMs: 0,
    defectMs: null
  }
  for (const forMs of [5 * SECOND, 20 * SECOND, HOUR]) {
    const { violation, trace } = await playOutage({ ...history, forMs })
    const count = (text: string): number => trace.filter((line) => line.includes(text)).length
    t.alike([violation, count('report failed')], [null, 0])
    t.ok(count('suspected-failure') >= 2, 'several nodes were affected')
  }
})

test('a bad release is halted after an outage that has delayed its canary', slow, async (t) => {
  const { violation, trace } = await playOutage(drawOutageHistory(34, 'bad'))
  t.is(violation, null)
  t.ok(trace.filter((line) => line.includes('suspected-failure')).length > 2)
})
