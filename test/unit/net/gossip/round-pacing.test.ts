import test from 'brittle'
import { alloc, toHex } from '../../../../lib/core/base/bytes.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { SetView } from '../../../../lib/core/evidence/gossip-interface.ts'
import { scaleInterval, type GossipContext } from '../../../../lib/net/gossip/context.ts'
import { AntiEntropy, summarizeSet } from '../../../../lib/net/gossip/evidence/anti-entropy.ts'
import type { Broadcast } from '../../../../lib/net/gossip/evidence/broadcast.ts'
import type { Peer } from '../../../../lib/net/gossip/peer.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { DrivenClock } from '../../../support/clocks.ts'

const viewOf = (...bytes: number[]): SetView => ({
  ref: { type: 0, subject: alloc(8), a: 0, b: 0, c: 0 },
  count: bytes.length,
  kthRank: alloc(8),
  members: bytes.map((byte) => ({ id: alloc(8).fill(byte), wire: alloc(0) }))
})

function setUp(
  settleMs: number,
  isTcp = false
): {
  antiEntropy: AntiEntropy
  /** Counts the rounds in this time, and calls `everySecond` meanwhile. */
  roundsIn: (ms: number, everySecond?: () => void) => Promise<number>
} {
  const clock = new DrivenClock()
  let rounds = 0
  // Casts: periodic rounds use only these members.
  const peer = { member: null, counted: true, isTcp, send: () => (rounds += 1) } as unknown as Peer
  const scaled = (ms: number): number => scaleInterval(ms, settleMs)
  const context = { clock, random: new SeededRandom(1), pool: { sets: () => [] }, scaled }
  const antiEntropy = new AntiEntropy(context as unknown as GossipContext, {} as Broadcast)
  antiEntropy.joined(peer)
  const roundsIn = async (ms: number, everySecond?: () => void): Promise<number> => {
    rounds = 0
    for (let passedMs = 0; passedMs < ms; passedMs += SECOND) {
      everySecond?.()
      await clock.drive(SECOND)
    }
    return rounds
  }
  return { antiEntropy, roundsIn }
}

test('under a short plan, rounds are frequent only while they are needed', async (t) => {
  const { antiEntropy, roundsIn } = setUp(SECOND)
  await roundsIn(2 * MINUTE)
  t.ok((await roundsIn(5 * MINUTE)) <= 15, 'an idle node returns to the default interval')
  antiEntropy.hurry()
  t.ok((await roundsIn(2 * SECOND)) >= 2, 'a waiting decision gets its two rounds at once')
  await roundsIn(2 * MINUTE)
  const active = await roundsIn(MINUTE, () => antiEntropy.noteActivity())
  t.ok(active >= 10 && active <= 20, `${active} rounds a minute while evidence arrives`)
})

test('activity neither adds nor delays rounds under the default settle time', async (t) => {
  const { antiEntropy, roundsIn } = setUp(MINUTE)
  const rounds = await roundsIn(10 * MINUTE, () => antiEntropy.hurry())
  t.ok(rounds >= 15 && rounds <= 30, `${rounds} rounds in ten minutes`)
})

test('rounds with a TCP peer are rare while nothing happens', async (t) => {
  const { antiEntropy, roundsIn } = setUp(MINUTE, true)
  await roundsIn(2 * MINUTE)
  const idle = await roundsIn(60 * MINUTE)
  t.ok(idle >= 5 && idle <= 6, `${idle} rounds in an hour`)
  antiEntropy.hurry()
  t.ok((await roundsIn(90 * SECOND)) >= 2, 'a waiting decision gets its two rounds')
})

test('a set is hashed once per peer until it changes', (t) => {
  let hashed = 0
  const sids = ({ members }: SetView): Map<string, Uint8Array> => {
    hashed += 1
    return new Map(members.map(({ id }) => [toHex(id), id]))
  }
  const [peer, view] = [{ sids }, viewOf(1, 2)]
  for (let i = 0; i < 3; i++) t.is(summarizeSet(peer, view).fingerprint[0], 3)
  t.is(hashed, 1)
  t.is(summarizeSet(peer, viewOf(1, 4)).fingerprint[0], 5)
  summarizeSet({ sids }, view)
  t.is(hashed, 3)
})
