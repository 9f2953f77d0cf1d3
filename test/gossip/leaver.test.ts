import test from 'brittle'
import { alloc } from '../../lib/base/bytes.ts'
import { HOUR } from '../../lib/base/units.ts'
import { Tending } from '../../lib/gossip/door/tending.ts'
import { leaverOf } from '../../lib/gossip/leaver.ts'
import { SimDice } from '../../lib/sim/dice.ts'
import { DrivenClock } from '../net/clocks.ts'

const peer = (name: number, more: { outbound?: boolean; ready?: boolean; member?: true } = {}) => ({
  name,
  outbound: more.outbound ?? true,
  ready: more.ready ?? true,
  member: more.member ?? null
})

/** `members` of `count` peers that were dialled hold a slot; some others dialled us. */
const peersOf = (count: number, members: number) => [
  ...Array.from({ length: count }, (_, name) => peer(name, name < members ? { member: true } : {})),
  peer(100, { outbound: false }),
  peer(101, { ready: false })
]

test('S37 once an hour one of the peers we chose goes, where others wait for its place', (t) => {
  const dice = new SimDice(3)
  const [due, notDue] = [true, false].map((isDue) => ({ isDue, hasSlot: false })) as [Due, Due]
  t.is(leaverOf(dice, peersOf(11, 0), due), null, 'there is room for all')
  t.is(leaverOf(dice, peersOf(12, 0), notDue), null)
  const gone = Array.from({ length: 400 }, () => leaverOf(dice, peersOf(12, 6), due)?.name ?? -1)
  t.alike(
    [...new Set(gone)].toSorted((a, b) => a - b),
    Array.from({ length: 12 }, (_, name) => name),
    'any of them, and none who dialled us'
  )
})

interface Due {
  readonly isDue: boolean
  readonly hasSlot: boolean
}

test('S37 who has a slot lets strangers go until half of its choice has one too', (t) => {
  const dice = new SimDice(4)
  const hasSlot = { isDue: false, hasSlot: true }
  for (let members = 0; members < 6; members++) {
    const leaver = leaverOf(dice, peersOf(12, members), hasSlot)
    t.ok(leaver !== null && leaver.member === null, `${members} members`)
  }
  t.is(leaverOf(dice, peersOf(12, 6), hasSlot), null)
  t.is(leaverOf(dice, peersOf(12, 0), { isDue: false, hasSlot: false }), null, 'an open network')
})

test('the choice of peers is looked over often, and is due once an hour', async (t) => {
  const clock = new DrivenClock()
  const looks: boolean[] = []
  const door = { key: alloc(32), meet: noop, refresh: noop, revisit: noop }
  const tending = new Tending({ clock, dice: new SimDice(5), log: noop }, door, {
    network: alloc(32),
    fleetSize: () => 0,
    report: noop,
    turnOver: (isDue) => looks.push(isDue)
  })
  tending.start()
  await clock.drive(3 * HOUR)
  t.is(looks.length, 36)
  t.is(looks.filter(Boolean).length, 3)
  tending.close()
  await clock.drive(HOUR)
  t.is(looks.length, 36, 'and ends with its owner')
})

test('a fleet stays in its shards while nobody is counted, as after an outage', async (t) => {
  const clock = new DrivenClock()
  const sizes = [100_000, 0, 0, 1_000]
  const door = { key: alloc(32), meet: noop, refresh: noop, revisit: noop }
  const tending = new Tending({ clock, dice: new SimDice(5), log: noop }, door, {
    network: alloc(32),
    fleetSize: () => sizes.shift() ?? 0,
    report: noop,
    turnOver: noop
  })
  t.teardown(() => tending.close())
  tending.start()
  const bits: number[] = []
  while (sizes.length > 0) {
    await clock.drive(HOUR)
    bits.push(tending.shardBits)
  }
  t.alike(bits, [6, 6, 6, 0])
})

function noop(): void {
  // Nobody is met here.
}
