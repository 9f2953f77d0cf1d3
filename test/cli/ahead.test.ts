// Who speaks alone with a clock that runs ahead is told that nobody listens.
import test from 'brittle'
import { isOtaError } from '../../lib/base/errors.ts'
import { MINUTE } from '../../lib/base/units.ts'
import type { Station } from '../../lib/cli/publish/online/station.ts'
import { waitForPeers } from '../../lib/cli/publish/online/spread.ts'
import type { Context } from '../../lib/cli/frame/program.ts'
import { MemoryDisk } from '../tools/memory-disk.ts'
import { deskIn } from './desks.ts'

/** What came of a word that all peers have, whose clocks are so far from ours. */
async function said(skewsMs: readonly number[]): Promise<number | string> {
  const desk = deskIn(new MemoryDisk())
  const wire = {
    peers: () => skewsMs.map((skewMs) => ({ ready: true, skewMs })),
    settled: () => true,
    walk: () => undefined
  }
  // Casts: no more than this is used of a station and a context.
  const station = { wire } as unknown as Station
  const signal = new AbortController().signal
  const context = { out: { progress: () => undefined }, timeoutMs: null, signal }
  const since = { what: 'brake x', reach: 1, sinceSteadyMs: desk.clock.steadyMs() }
  try {
    return await waitForPeers(context as unknown as Context, desk, station, since)
  } catch (error) {
    if (!isOtaError(error)) throw error
    return `${error.code}: ${error.message}; ${error.hint}`
  }
}

test('S48 a word dated five minutes ahead of the peers is not called spread', async (t) => {
  t.is(await said([0, 100, -MINUTE]), 3)
  t.is(await said([-5 * MINUTE]), 1)
  t.is(await said([-60 * MINUTE, 0, 0]), 3, 'one clock of three is not the clock of the peers')
  t.is(await said([60 * MINUTE]), 1, 'who is behind is heard')
  const told = String(await said([-12 * MINUTE, -12 * MINUTE, 0]))
  t.ok(told.startsWith('CLOCK_SKEW: brake x is of no effect yet: this clock is 12'), told)
  t.ok(told.includes('nodes will accept this one in 7'), told)
})
