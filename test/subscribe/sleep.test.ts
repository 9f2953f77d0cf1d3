/** Tests suspending and resuming a subscription. */
import test from 'brittle'
import { codeOf, follow, next, patient } from './follower.ts'
import { World } from './world.ts'

test('a suspended subscription drops its peers and catches up on resume', patient, async (t) => {
  const world = await World.found(t)
  const first = await world.release(1, { 'index.html': 'one' })
  const subscription = follow(t, world)
  const events = subscription[Symbol.asyncIterator]()
  t.is((await next(events, 'release')).release.id, first.name)
  await subscription.suspend()
  // Connections close asynchronously; the test times out if they do not.
  while (subscription.peers().length > 0) await new Promise((resolve) => setImmediate(resolve))
  const second = await world.release(2, { 'index.html': 'two' })
  t.is(subscription.releases().length, 1)
  await subscription.resume()
  t.is((await next(events, 'release')).release.id, second.name)
  await subscription.close()
  t.is(await codeOf(subscription.resume()), 'USAGE', 'cannot resume after close')
})
