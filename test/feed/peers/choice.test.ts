import test from 'brittle'
import { MIB } from '../../../lib/base/units.ts'
import { Ahead } from '../../../lib/feed/peers/ahead.ts'
import { hedged } from '../../../lib/feed/peers/hedge.ts'
import { Missing } from '../../../lib/feed/peers/missing.ts'
import { Proofs } from '../../../lib/feed/peers/proofs.ts'
import { rarest, type Fellow } from '../../../lib/feed/peers/rarest.ts'
import { Shelf } from '../../../lib/feed/peers/shelf.ts'
import { runsOf, Showing, type Run } from '../../../lib/feed/peers/showing.ts'
import { drivenClock } from '../driven.ts'

const blocks = Array.from({ length: 300 }, (_, i) => i)

function fellow(lot: number, held: readonly number[] = []): Fellow {
  return { lot, has: (block) => held.includes(block) }
}

const repeated = (): number => 0
const whole = { isWhole: true, repeated }
const part = { isWhole: false, repeated }

test('who fetches alone reads in order; many at once take different blocks of the seed', (t) => {
  t.is(rarest(blocks, { lot: 1, fellows: [] }, whole), 0)
  const lots = [11, 222, 3_333, 44_444]
  const taken = lots.map((lot) => {
    const fellows = lots.filter((other) => other !== lot).map((other) => fellow(other))
    const own = new Set<number>()
    for (let i = 0; i < 40; i += 1) {
      const open = blocks.filter((block) => !own.has(block))
      own.add(rarest(open, { lot, fellows }, whole) ?? -1)
    }
    return own
  })
  t.is(new Set(taken.flatMap((own) => [...own])).size, 160, 'no block leaves the seed twice')
  t.ok(Math.max(...taken.flatMap((own) => [...own])) < 300)
})

test('what nobody else has comes first, and what a seed alone can give is asked of it', (t) => {
  const fellows = [fellow(2, [0, 1, 2, 3]), fellow(3, [0, 1, 2, 5])]
  t.is(rarest([0, 1, 2, 3, 5], { lot: 1, fellows }, part), 3)
  t.is(rarest([0, 1, 2, 4], { lot: 1, fellows }, whole), 4)
  t.is(rarest([0], { lot: 1, fellows }, whole), 0, 'what others have too is better than nothing')
  t.is(rarest([], { lot: 1, fellows }, whole), null)
})

test('blocks on their way at once come from places whose proofs share nothing', (t) => {
  const proofs = new Proofs()
  t.is(proofs.repeated(0, []), 0, 'nothing is on its way')
  t.ok(proofs.repeated(1, [0]) > proofs.repeated(128, [0]), 'far apart they share less')
  proofs.add(0)
  t.is(proofs.repeated(3, [2]), 1, 'both bring the hash of what is beside them')
  t.is(proofs.repeated(4, [2]), 0, 'what is above them came with block 0')
  t.alike(
    [2, 3, 4, 6].map((block) => proofs.repeated(block, [5])),
    [0, 0, 2, 1]
  )
})

test('twenty at a time, a core comes with hardly more hashes than one by one', (t) => {
  const [hashes, order] = [new Set<string>(), [] as number[]]
  const proofs = new Proofs()
  const open = new Set(blocks)
  let count = 0
  const underWay: number[] = []
  while (open.size + underWay.length > 0) {
    while (underWay.length < Math.min(20, 1 + order.length) && open.size > 0) {
      const alone = { lot: 1, fellows: [] }
      const again = (block: number): number => proofs.repeated(block, underWay)
      const next = rarest(open, alone, { isWhole: true, repeated: again }) ?? -1
      count += unknown(next, hashes).length
      open.delete(next)
      underWay.push(next)
    }
    const came = underWay.shift() ?? -1
    for (const node of unknown(came, hashes)) hashes.add(node)
    proofs.add(came)
    order.push(came)
  }
  t.is(new Set(order).size, blocks.length, 'each once')
  t.ok(count < 1.2 * blocks.length, `${count} hashes`)
})

/** Nodes above a block whose two halves were not proved yet, in a tree of 512. */
function unknown(block: number, hashes: ReadonlySet<string>): readonly string[] {
  const nodes = [1, 2, 3, 4, 5, 6, 7, 8, 9].map((level) => `${level}:${block >> level}`)
  return nodes.filter((node) => !hashes.has(node))
}

test('a quick peer is asked for many blocks ahead, a slow one for two', (t) => {
  const quick = new Ahead(32)
  t.is(quick.window, 2)
  for (let i = 0; i < 40; i += 1) quick.answered(20, quick.window)
  t.is(quick.window, 32)
  const slow = new Ahead(32)
  // It gives a block in two seconds, however many it is asked for.
  for (let i = 0; i < 40; i += 1) slow.answered(2_000 * slow.window, slow.window)
  t.ok(slow.window <= 3, `${slow.window}`)
  t.ok((slow.answerMs ?? 0) >= 2_000)
})

test('a block is asked of one more peer when it is late, or nothing else is left', (t) => {
  const quick = { answerMs: 100 }
  const first = { answerMs: 500, elapsedMs: 1_900, tries: 0 }
  t.is(hedged(first, quick, false), 'no')
  t.is(hedged({ ...first, elapsedMs: 2_100 }, quick, false), 'beside')
  t.is(hedged({ ...first, elapsedMs: 2_100, tries: 1 }, quick, false), 'no', 'more patience')
  t.is(hedged({ ...first, elapsedMs: 2_100 }, { answerMs: null }, false), 'beside')
  const slow = { answerMs: 5_000, elapsedMs: 2_100, tries: 0 }
  t.is(hedged(slow, quick, false), 'no', 'as promised')
  t.is(hedged(slow, quick, true), 'instead')
  t.is(hedged(slow, { answerMs: null }, true), 'no', 'nothing is known of it')
  t.is(hedged({ ...slow, answerMs: 1_100, elapsedMs: 0 }, quick, true), 'no', 'not worth it')
})

test('each missing block of a long core comes up in some look, the first ones in each', (t) => {
  const missing = new Missing()
  missing.reset(Array.from({ length: 5_000 }, (_, i) => 2 * i))
  for (let i = 0; i < 100; i += 1) t.ok(missing.delete(2 * i))
  t.absent(missing.delete(2), 'once')
  const seen = new Set<number>()
  let most = 0
  for (let i = 0; i < 12; i += 1) {
    const near = [...missing.near()]
    t.is(near[0], 200)
    most = Math.max(most, near.length)
    for (const block of near) seen.add(block)
  }
  t.is(seen.size, 4_900)
  t.ok(most <= 1_024, 'and a look is bounded')
  missing.reset([])
  t.alike([...missing.near()], [])
})

test('blocks that just came are read from memory, which is bounded', (t) => {
  const shelf = new Shelf()
  for (let i = 0; i < 12; i += 1) shelf.put(i, new Uint8Array(MIB).fill(i))
  t.is(shelf.read(11), null, 'those read last are left to the disk')
  t.is(shelf.read(8), null)
  t.is(shelf.read(3)?.[0], 3)
  t.is(shelf.read(3)?.[0], 3, 'the last one read is read again')
  t.is(shelf.read(4)?.[0], 4)
  t.is(shelf.read(3), null)
  shelf.wasRead(9, new Uint8Array([9]))
  t.is(shelf.read(9)?.[0], 9)
})

test('blocks that come close together are shown together', async (t) => {
  t.alike(runsOf([7, 3, 4, 9, 5]), [
    { start: 3, length: 3 },
    { start: 7, length: 1 },
    { start: 9, length: 1 }
  ])
  const clock = drivenClock()
  const shown: (readonly Run[])[] = []
  const showing = new Showing(clock, (runs) => shown.push(runs))
  for (const start of [2, 1, 8]) showing.add({ start, length: 1 })
  t.is(shown.length, 0)
  await clock.pass(100)
  t.alike(shown, [
    [
      { start: 1, length: 2 },
      { start: 8, length: 1 }
    ]
  ])
  showing.add({ start: 3, length: 2 })
  showing.now()
  await clock.pass(1_000)
  t.is(shown.length, 2, 'once')
})
