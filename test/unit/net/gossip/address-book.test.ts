import test from 'brittle'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import {
  AddressBook,
  maxClaimed,
  maxConfirmed,
  savedPort,
  hostToDial
} from '../../../../lib/net/gossip/discovery/address-exchange.ts'
import type { StaticPeer } from '../../../../lib/net/gossip/discovery/peer-address.ts'

const now = { dueMs: 0, isUrgent: false }

function read(...saved: string[]): number | null {
  return savedPort({ saved, keep: () => undefined })
}

function peerAt(host: string, port: number, keyByte = 1): StaticPeer {
  return { host, port, key: new Uint8Array(32).fill(keyByte) }
}

test('claims are bounded, and neither displace nor change a confirmed address', (t) => {
  const book = new AddressBook()
  const known = peerAt('192.0.2.1', 4_000)
  book.confirm(known)
  for (let port = 1; port <= 1_000; port++) book.claim(peerAt('192.0.2.2', port), now)
  book.claim(peerAt('192.0.2.1', 4_000, 9), now)
  t.is(book.entries.length, maxClaimed + 1)
  t.alike(book.confirmed, [known])
})

test('one machine with many ports cannot displace the others', (t) => {
  const book = new AddressBook()
  for (let i = 1; i <= 10; i++) book.confirm(peerAt(`192.0.2.${i}`, 4_000))
  for (let port = 1; port <= 500; port++) book.confirm(peerAt('198.51.100.1', port))
  t.is(book.confirmed.length, maxConfirmed)
  t.is(book.confirmed.filter(({ host }) => host.startsWith('192.')).length, 10)
})

test('a claim is dropped after three failures, and a confirmed address only waits longer', (t) => {
  const book = new AddressBook()
  const [claimed, known] = [peerAt('192.0.2.1', 1), peerAt('192.0.2.2', 1)]
  book.claim(claimed, now)
  book.confirm(known)
  for (let i = 0; i < 3; i++) book.fail(claimed, 0)
  for (let i = 0; i < 2_000; i++) book.fail(known, 0)
  t.alike(
    book.entries.map(({ host, dueMs }) => [host, dueMs]),
    [[known.host, 10 * MINUTE]]
  )

  book.confirm(known)
  book.fail(known, 0)
  t.is(book.entries[0]?.dueMs, 10 * MINUTE, 'a refused connection does not reset the delay')
  book.fail(known, 0, true)
  t.alike([book.entries[0]?.dueMs, book.entries[0]?.isUrgent], [2_000, true], 'a lasting one does')
})

test('a peer can name only hosts that it could reach in the same way', (t) => {
  const cases: [claimed: string, sender: string, expected: string | null][] = [
    ['10.0.0.2', '10.0.0.1', '10.0.0.2'],
    ['100.64.0.2', '192.168.0.1', '100.64.0.2'],
    ['203.0.113.2', '10.0.0.1', '203.0.113.2'],
    ['10.0.0.2', '127.0.0.1', '10.0.0.2'],
    ['127.0.0.2', '127.0.0.1', '127.0.0.2'],
    ['127.0.0.1', '10.0.0.1', '10.0.0.1'],
    ['10.0.0.2', '203.0.113.1', null],
    ['169.254.0.2', '10.0.0.1', null],
    ['0.0.0.0', '10.0.0.1', null],
    ['224.0.0.1', '10.0.0.1', null],
    ['255.255.255.255', '10.0.0.1', null],
    ['10.0.0.2', '', null]
  ]
  for (const [claimed, sender, expected] of cases)
    t.is(hostToDial(claimed, sender), expected, `${claimed} from ${sender}`)
})

test('only a usable port is read from the cache', (t) => {
  t.is(read('port 49737'), 49_737)
  t.alike(
    [read(), read('port 0'), read('port 99999'), read('192.0.2.1:4000#x')],
    [null, null, null, null]
  )
})
