import test from 'brittle'
import { parseSplit } from '../../../../lib/host/launcher/requests.ts'
import { pickSide } from '../../../../lib/host/launcher/sockets/routing.ts'

const clients = Array.from({ length: 10_000 }, (_, i) => `127.0.${i >> 8}.${i & 255}`)

function chosen(share: number, stickySeed: string | null, from = clients): string[] {
  return from.filter((client) =>
    pickSide({ chosen: true, other: false, share, stickySeed }, client)
  )
}

test('a split sends the given share to the chosen side', (t) => {
  for (const seed of [null, 'one']) {
    t.ok(Math.abs(chosen(0.2, seed).length - 2_000) < 280)
    t.alike([chosen(0, seed).length, chosen(1, seed).length], [0, 10_000])
  }
})

test('sticky clients stay when the share grows, and are drawn again for each seed', (t) => {
  const first = chosen(0.2, 'one')
  t.is(chosen(0.3, 'one', first).length, first.length)
  t.ok(Math.abs(chosen(0.2, 'two', first).length - 400) < 80)
})

test('the launcher rejects an invalid share', async (t) => {
  for (const share of [-1, 2, '0.5', null])
    await t.exception(() => parseSplit({ slot: 'a', share }), /invalid share/)
})
