// A signer whose clock runs ahead is told that peers will not accept its evidence yet.
import test from 'brittle'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import type { PublisherPeer } from '../../../../lib/publisher/network/publisher-peer.ts'
import { waitForPeers } from '../../../../lib/publisher/network/broadcast.ts'
import type { CommandContext } from '../../../../lib/cli/shared/program.ts'
import { MemoryDisk } from '../../../support/core/memory-disk.ts'
import { memoryContext } from '../../../support/cli/publisher-context.ts'

/** Waits for peers with these clock skews. Returns the peer count or the error text. */
async function publishWithSkews(skewsMs: readonly number[]): Promise<number | string> {
  const publisherContext = memoryContext(new MemoryDisk())
  const gossip = {
    peers: () => skewsMs.map((skewMs) => ({ ready: true, skewMs })),
    startSyncRound: () => undefined
  }
  // Only these members are used.
  const peer = { gossip, isSettled: () => true } as unknown as PublisherPeer
  const signal = new AbortController().signal
  const context = { out: { progress: () => undefined }, timeoutMs: null, signal }
  const since = { what: 'brake x', reach: 1, sinceSteadyMs: publisherContext.clock.steadyMs() }
  try {
    return await waitForPeers(context as unknown as CommandContext, publisherContext, peer, since)
  } catch (error) {
    if (!isOtaError(error)) throw error
    return `${error.code}: ${error.message}; ${error.hint}`
  }
}

test('S48 evidence dated over five minutes ahead of the peers fails with CLOCK_SKEW', async (t) => {
  t.is(await publishWithSkews([0, 100, -MINUTE]), 3)
  t.is(await publishWithSkews([-5 * MINUTE]), 1)
  t.is(await publishWithSkews([-60 * MINUTE, 0, 0]), 3, 'one outlier among three peers is ignored')
  t.is(await publishWithSkews([60 * MINUTE]), 1, 'a slow local clock is accepted')
  const message = String(await publishWithSkews([-12 * MINUTE, -12 * MINUTE, 0]))
  t.ok(message.startsWith('CLOCK_SKEW: brake x has no effect yet: this clock is 12'), message)
  t.ok(message.includes('nodes will accept this one in 7'), message)
})
