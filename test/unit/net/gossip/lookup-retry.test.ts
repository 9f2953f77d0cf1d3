import test from 'brittle'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { LookupRetry } from '../../../../lib/net/gossip/discovery/swarm-maintenance.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { DrivenClock } from '../../../support/clocks.ts'

/** A node that started an hour ago, with the lookups since then not counted. */
async function setUp(peers: number) {
  const clock = new DrivenClock()
  const swarm = { peers, lookups: 0 }
  const retry = new LookupRetry(
    { clock, random: new SeededRandom(1), scaled: (ms) => ms },
    { lookUp: () => void swarm.lookups++, peerCount: () => swarm.peers }
  )
  retry.start()
  await clock.drive(HOUR)
  swarm.lookups = 0
  return { clock, swarm, retry }
}

test('a node that loses its peers looks for them until they are back', async (t) => {
  for (const peers of [2, 8]) {
    const { clock, swarm, retry } = await setUp(peers)
    swarm.peers = 0
    retry.peerLeft()
    await clock.drive(4 * MINUTE)
    t.ok(swarm.lookups >= 3 && swarm.lookups <= 6, `after having ${peers} peers`)
    swarm.peers = 4
    await clock.drive(10 * MINUTE)
    swarm.lookups = 0
    await clock.drive(HOUR)
    t.is(swarm.lookups, 0)
  }
})

test('a node with enough peers, or a closed one, does not look when a peer leaves', async (t) => {
  const { clock, swarm, retry } = await setUp(4)
  retry.peerLeft()
  await clock.drive(HOUR)
  retry.close()
  swarm.peers = 0
  retry.peerLeft()
  await clock.drive(HOUR)
  t.is(swarm.lookups, 0)
})

test('a peer that keeps leaving neither postpones nor multiplies lookups', async (t) => {
  const { clock, swarm, retry } = await setUp(1)
  for (let second = 0; second < 120; second++) {
    retry.peerLeft()
    await clock.drive(SECOND)
  }
  t.ok(swarm.lookups >= 4 && swarm.lookups <= 24)
})
