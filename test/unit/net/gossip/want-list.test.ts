import test from 'brittle'
import { alloc, toHex } from '../../../../lib/core/base/bytes.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import type { GossipContext } from '../../../../lib/net/gossip/context.ts'
import { WantList } from '../../../../lib/net/gossip/evidence/want-list.ts'
import type { Peer } from '../../../../lib/net/gossip/peer.ts'
import { DrivenClock } from '../../../support/clocks.ts'

const set = { type: 32, subject: alloc(8), a: 0, b: 0, c: 0 }
const [first, second] = [alloc(8).fill(1), alloc(8).fill(2)]

/** Three peers have announced `first`. */
function announce({ counted }: { counted: boolean }) {
  const clock = new DrivenClock()
  // Casts: requests use only these members.
  const context = { clock, scaled: (ms: number) => ms, pool: { sets: () => [] } }
  const asked: Peer[] = []
  const list = new WantList(context as unknown as GossipContext, (peer) => void asked.push(peer))
  const join = (): Peer => {
    const peer = { counted, sid: toHex, send: noop } as unknown as Peer
    list.joined(peer)
    list.addAnnounced(peer, set, [toHex(first)])
    return peer
  }
  return { clock, list, asked, peers: [join(), join(), join()] as const }
}

test('an item is requested once, also if the reply takes long', async (t) => {
  const { clock, list, asked, peers } = announce({ counted: true })
  list.addAnnounced(peers[2], set, [toHex(second)])
  await clock.drive(400)
  t.alike(asked, [peers[0]])
  list.markReceived(first)
  list.onReply(peers[0])
  await clock.drive(30)
  t.is(asked.length, 2)
  t.is(asked[1], peers[2], 'the reply releases the next request')
  list.close()
})

test('a peer that stays silent or leaves delays the next request only briefly', async (t) => {
  const { clock, list, asked, peers } = announce({ counted: true })
  await clock.drive(600)
  t.is(asked.length, 2)
  list.left(peers[1])
  await clock.drive(30)
  t.is(asked.length, 3)
  list.close()
})

test('strangers cannot delay requests', async (t) => {
  const { clock, list, asked } = announce({ counted: false })
  await clock.drive(100)
  t.is(asked.length, 3)
  list.close()
})

test('a pending retry does not delay the request for a new item', async (t) => {
  const { clock, list, asked, peers } = announce({ counted: true })
  await clock.drive(2_000)
  list.addAnnounced(peers[0], set, [toHex(second)])
  await clock.drive(30)
  t.is(asked.length, 4)
  await clock.drive(20_000)
  t.ok(asked.length >= 7, 'each peer is asked once more')
  list.close()
})
