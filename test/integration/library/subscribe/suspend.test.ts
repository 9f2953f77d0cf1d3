/** Tests suspending and resuming a subscription. */
import test from 'brittle'
import {
  subscribeTo,
  nextEvent,
  socketTimeout
} from '../../../support/library/subscription-helpers.ts'
import { LoopbackPublisher } from '../../../support/library/loopback-publisher.ts'
import { codeOf } from '../../../support/error-code.ts'

test(
  'a suspended subscription drops its peers and catches up on resume',
  socketTimeout,
  async (t) => {
    const publisher = await LoopbackPublisher.create(t)
    const first = await publisher.release(1, { 'index.html': 'one' })
    const subscription = subscribeTo(t, publisher)
    const events = subscription[Symbol.asyncIterator]()
    t.is((await nextEvent(events, 'release')).release.id, first.name)
    await subscription.suspend()
    // Connections close asynchronously; the test times out if they do not.
    while (subscription.peers().length > 0) await new Promise((resolve) => setImmediate(resolve))
    const second = await publisher.release(2, { 'index.html': 'two' })
    t.is(subscription.releases().length, 1)
    await subscription.resume()
    t.is((await nextEvent(events, 'release')).release.id, second.name)
    await subscription.close()
    t.is(await codeOf(subscription.resume()), 'USAGE', 'cannot resume after close')
  }
)
