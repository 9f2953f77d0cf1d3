/** Tests peer rotation and periodic swarm maintenance. */
import test from 'brittle'
import { alloc } from '../../../../lib/core/base/bytes.ts'
import { HOUR } from '../../../../lib/core/base/units.ts'
import { SwarmMaintenance } from '../../../../lib/net/gossip/discovery/swarm-maintenance.ts'
import { pickPeerToRotate } from '../../../../lib/net/gossip/admission/peer-choice.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { DrivenClock } from '../../../support/clocks.ts'

const peer = (name: number, more: { outbound?: boolean; ready?: boolean; member?: true } = {}) => ({
  name,
  outbound: more.outbound ?? true,
  ready: more.ready ?? true,
  member: more.member ?? null
})

/** `count` outbound peers, `members` of them enrolled, plus an inbound and an unready peer. */
const peersOf = (count: number, members: number) => [
  ...Array.from({ length: count }, (_, name) => peer(name, name < members ? { member: true } : {})),
  peer(100, { outbound: false }),
  peer(101, { ready: false })
]

test('S37 one outbound peer is dropped hourly when all slots are in use', (t) => {
  const random = new SeededRandom(3)
  const [due, notDue] = [true, false].map((isDue) => ({ isDue, hasSlot: false })) as [Due, Due]
  t.is(pickPeerToRotate(random, peersOf(11, 0), due), null, 'a slot is still free')
  t.is(pickPeerToRotate(random, peersOf(12, 0), notDue), null)
  const gone = Array.from(
    { length: 400 },
    () => pickPeerToRotate(random, peersOf(12, 6), due)?.name ?? -1
  )
  t.alike(
    [...new Set(gone)].toSorted((a, b) => a - b),
    Array.from({ length: 12 }, (_, name) => name),
    'any outbound peer, never an inbound one'
  )
})

interface Due {
  readonly isDue: boolean
  readonly hasSlot: boolean
}

test('S37 a member drops non-members until half its outbound peers are members', (t) => {
  const random = new SeededRandom(4)
  const hasSlot = { isDue: false, hasSlot: true }
  for (let members = 0; members < 6; members++) {
    const dropped = pickPeerToRotate(random, peersOf(12, members), hasSlot)
    t.ok(dropped !== null && dropped.member === null, `${members} members`)
  }
  t.is(pickPeerToRotate(random, peersOf(12, 6), hasSlot), null)
  t.is(
    pickPeerToRotate(random, peersOf(12, 0), { isDue: false, hasSlot: false }),
    null,
    'an open network'
  )
})

test('rotation is checked every five minutes and is due hourly', async (t) => {
  const clock = new DrivenClock()
  const checks: boolean[] = []
  const swarm = { key: alloc(32), setTopics: noop, refresh: noop, redialStaticPeers: noop }
  const maintenance = new SwarmMaintenance(
    { clock, random: new SeededRandom(5), log: noop },
    swarm,
    {
      network: alloc(32),
      fleetSize: () => 0,
      report: noop,
      rotatePeer: (isDue) => checks.push(isDue)
    }
  )
  maintenance.start()
  await clock.drive(3 * HOUR)
  t.is(checks.length, 36)
  t.is(checks.filter(Boolean).length, 3)
  maintenance.close()
  await clock.drive(HOUR)
  t.is(checks.length, 36, 'stops after close')
})

test('an empty census, as after an outage, leaves the shard count unchanged', async (t) => {
  const clock = new DrivenClock()
  const sizes = [100_000, 0, 0, 1_000]
  const swarm = { key: alloc(32), setTopics: noop, refresh: noop, redialStaticPeers: noop }
  const maintenance = new SwarmMaintenance(
    { clock, random: new SeededRandom(5), log: noop },
    swarm,
    {
      network: alloc(32),
      fleetSize: () => sizes.shift() ?? 0,
      report: noop,
      rotatePeer: noop
    }
  )
  t.teardown(() => maintenance.close())
  maintenance.start()
  const bits: number[] = []
  while (sizes.length > 0) {
    await clock.drive(HOUR)
    bits.push(maintenance.shardBits)
  }
  t.alike(bits, [6, 6, 6, 0])
})
