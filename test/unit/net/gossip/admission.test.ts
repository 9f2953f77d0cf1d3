/** The limits on inbound peers, just below and above each, and the delays after a refusal. */
import test from 'brittle'
import { alloc, type Bytes } from '../../../../lib/core/base/bytes.ts'
import {
  membersInMax,
  peersInMax,
  peersPerMemberMax,
  peersPerSubnetMax
} from '../../../../lib/core/base/limits.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { BYE } from '../../../../lib/core/records/frames/connection.ts'
import {
  hasRoomForMember,
  hasRoomForNonMember,
  originOf,
  pickPendingToDrop,
  type ConnectedPeer
} from '../../../../lib/net/gossip/admission/inbound-limits.ts'
import { RedialDelays } from '../../../../lib/net/gossip/admission/redial-delays.ts'
import { DrivenClock } from '../../../support/clocks.ts'

const keyOf = (number: number): Bytes => Uint8Array.of(number >> 8, number & 0xff, ...alloc(30))
const times = <T>(count: number, make: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => make(index))
const nonMembers = (count: number, host: string): ConnectedPeer[] =>
  times(count, () => ({ outbound: false, host, member: null }))
const members = (count: number, host = '192.0.2.1'): ConnectedPeer[] =>
  times(count, (index) => ({ outbound: false, host, member: keyOf(index) }))
const admitsNonMember = (peers: ConnectedPeer[], host: string): boolean =>
  hasRoomForNonMember(peers, host, peersInMax)
const admitsMember = (peers: ConnectedPeer[], hasAlternative = true): boolean =>
  hasRoomForMember(peers, { key: keyOf(9_999), hasAlternative }, peersInMax)

test('only peers that prove no membership are limited by subnet', (t) => {
  for (const [host, neighbour, distant] of [
    ['192.0.2.1', '192.0.2.200', '198.51.100.1'],
    ['2001:db8:1::1', '2001:db8:1:ffff::2', '2001:db8:2::1']
  ] as const) {
    const full = nonMembers(peersPerSubnetMax, host)
    t.ok(admitsNonMember(full.slice(1), neighbour))
    t.absent(admitsNonMember(full, neighbour))
    t.ok(admitsNonMember(full, distant))
    t.ok(admitsMember(full))
    t.ok(admitsNonMember(members(membersInMax, host), neighbour), 'members take no such place')
  }
})

test('members and other peers cannot take the places of each other', (t) => {
  t.ok(admitsNonMember(nonMembers(peersInMax - 1, '10.0.0.1'), '10.0.0.1'))
  const full = nonMembers(peersInMax, '10.0.0.1')
  t.absent(admitsNonMember(full, '10.0.0.1'))
  t.ok(admitsMember([...full, ...members(peersInMax - 1)]))
  t.absent(admitsMember(members(peersInMax)))
  t.ok(admitsMember(members(peersInMax).map((peer) => ({ ...peer, outbound: true }))))
})

test('a member without an alternative has a higher limit, which one key cannot fill', (t) => {
  t.ok(admitsMember(members(membersInMax - 1), false))
  t.absent(admitsMember(members(membersInMax), false))
  const own = members(peersPerMemberMax).map((peer) => ({ ...peer, member: keyOf(9_999) }))
  t.ok(admitsMember(own.slice(1), false))
  t.absent(admitsMember(own, false))
})

test('a flood of pending connections displaces its own oldest', (t) => {
  const hosts = ['198.51.100.7', '192.0.2.1', '192.0.2.2', '10.0.0.1', '10.0.0.2']
  t.is(pickPendingToDrop(new Map(hosts.map((host) => [host, originOf(host)]))), '192.0.2.1')
})

test('a refused node waits as long as asked, then twice as long, up to ten minutes', async (t) => {
  const clock = new DrivenClock()
  const delays = new RedialDelays(clock, { next: () => 0, fill: (bytes) => bytes })
  const refuse = async (reason: number, retryAfterS: number): Promise<number> => {
    delays.add(keyOf(1), { reason, retryAfterS })
    const delayMs = delays.remainingMs(keyOf(1))
    await clock.drive(delayMs)
    return delayMs / SECOND
  }
  t.is(await refuse(BYE.leaving, 0), 0, 'a peer that shuts down has not refused')
  t.absent(delays.hasRefused(keyOf(1)))
  const seconds: number[] = []
  for (let count = 0; count < 6; count++) seconds.push(await refuse(BYE.full, 60))
  t.alike(seconds, [60, 120, 240, 480, 600, 600])
  t.is(delays.remainingMs(keyOf(2)), 0)
  await clock.drive(10 * MINUTE)
  t.is(await refuse(BYE.members, 3_600), 5, 'the peer may only have lacked the newest trust')
  t.is(await refuse(BYE.banned, 2 ** 40), 600)
})
