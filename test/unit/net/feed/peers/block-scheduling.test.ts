/** Block selection, request windows, hedging, caching and announcements. */
import test from 'brittle'
import { MIB } from '../../../../../lib/core/base/units.ts'
import {
  RequestWindow,
  decideHedge,
  MissingBlocks,
  ProofOverlap,
  pickRarestBlock,
  type Downloader
} from '../../../../../lib/net/feed/peers/block-scheduler.ts'
import { BlockCache } from '../../../../../lib/net/feed/download/core-download.ts'
import {
  toBlockRuns,
  HaveBatcher,
  type BlockRun
} from '../../../../../lib/net/feed/peers/replicator-adapter.ts'
import { DrivenClock } from '../../../../support/clocks.ts'

const blocks = Array.from({ length: 300 }, (_, i) => i)

function downloader(lot: number, held: readonly number[] = []): Downloader {
  return { id: lot, has: (block) => held.includes(block) }
}

const repeated = (): number => 0
const whole = { isWhole: true, repeated }
const part = { isWhole: false, repeated }

test('a lone downloader reads in order; concurrent ones pick different blocks', (t) => {
  t.is(pickRarestBlock(blocks, { id: 1, downloaders: [] }, whole), 0)
  const lots = [11, 222, 3_333, 44_444]
  const taken = lots.map((lot) => {
    const others = lots.filter((other) => other !== lot).map((other) => downloader(other))
    const own = new Set<number>()
    for (let i = 0; i < 40; i += 1) {
      const open = blocks.filter((block) => !own.has(block))
      own.add(pickRarestBlock(open, { id: lot, downloaders: others }, whole) ?? -1)
    }
    return own
  })
  t.is(new Set(taken.flatMap((own) => [...own])).size, 160, 'the seed sends no block twice')
  t.ok(Math.max(...taken.flatMap((own) => [...own])) < 300)
})

test('the rarest block is requested first', (t) => {
  const others = [downloader(2, [0, 1, 2, 3]), downloader(3, [0, 1, 2, 5])]
  t.is(pickRarestBlock([0, 1, 2, 3, 5], { id: 1, downloaders: others }, part), 3)
  t.is(pickRarestBlock([0, 1, 2, 4], { id: 1, downloaders: others }, whole), 4)
  t.is(
    pickRarestBlock([0], { id: 1, downloaders: others }, whole),
    0,
    'falls back to common blocks'
  )
  t.is(pickRarestBlock([], { id: 1, downloaders: others }, whole), null)
})

test('proof overlap between in-flight blocks is counted', (t) => {
  const proofs = new ProofOverlap()
  t.is(proofs.repeated(0, []), 0, 'no requests are in flight')
  t.ok(
    proofs.repeated(1, [0]) > proofs.repeated(128, [0]),
    'distant blocks share fewer proof nodes'
  )
  proofs.add(0)
  t.is(proofs.repeated(3, [2]), 1, 'both include the sibling hash')
  t.is(proofs.repeated(4, [2]), 0, 'their ancestors arrived with block 0')
  t.alike(
    [2, 3, 4, 6].map((block) => proofs.repeated(block, [5])),
    [0, 0, 2, 1]
  )
})

test('twenty parallel requests need few more hashes than sequential ones', (t) => {
  const [hashes, order] = [new Set<string>(), [] as number[]]
  const proofs = new ProofOverlap()
  const open = new Set(blocks)
  let count = 0
  const inFlight: number[] = []
  while (open.size + inFlight.length > 0) {
    while (inFlight.length < Math.min(20, 1 + order.length) && open.size > 0) {
      const alone = { id: 1, downloaders: [] }
      const again = (block: number): number => proofs.repeated(block, inFlight)
      const next = pickRarestBlock(open, alone, { isWhole: true, repeated: again }) ?? -1
      count += unknown(next, hashes).length
      open.delete(next)
      inFlight.push(next)
    }
    const received = inFlight.shift() ?? -1
    for (const node of unknown(received, hashes)) hashes.add(node)
    proofs.add(received)
    order.push(received)
  }
  t.is(new Set(order).size, blocks.length, 'each once')
  t.ok(count < 1.2 * blocks.length, `${count} hashes`)
})

/** Nodes above a block whose two halves were not proved yet, in a tree of 512. */
function unknown(block: number, hashes: ReadonlySet<string>): readonly string[] {
  const nodes = [1, 2, 3, 4, 5, 6, 7, 8, 9].map((level) => `${level}:${block >> level}`)
  return nodes.filter((node) => !hashes.has(node))
}

test('a fast peer gets many pipelined requests, a slow peer gets two', (t) => {
  const quick = new RequestWindow(32)
  t.is(quick.window, 2)
  for (let i = 0; i < 40; i += 1) quick.recordResponse(20, quick.window)
  t.is(quick.window, 32)
  const slow = new RequestWindow(32)
  // This peer delivers one block every two seconds, however many are requested.
  for (let i = 0; i < 40; i += 1) slow.recordResponse(2_000 * slow.window, slow.window)
  t.ok(slow.window <= 3, `${slow.window}`)
  t.ok((slow.answerMs ?? 0) >= 2_000)
})

test('a request is hedged when it is late or no other block remains', (t) => {
  const quick = { answerMs: 100 }
  const first = { answerMs: 500, elapsedMs: 1_900, tries: 0 }
  t.is(decideHedge(first, quick, false), 'no')
  t.is(decideHedge({ ...first, elapsedMs: 2_100 }, quick, false), 'duplicate')
  t.is(decideHedge({ ...first, elapsedMs: 2_100, tries: 1 }, quick, false), 'no', 'backs off')
  t.is(decideHedge({ ...first, elapsedMs: 2_100 }, { answerMs: null }, false), 'duplicate')
  const slow = { answerMs: 5_000, elapsedMs: 2_100, tries: 0 }
  t.is(decideHedge(slow, quick, false), 'no', 'as promised')
  t.is(decideHedge(slow, quick, true), 'move')
  t.is(decideHedge(slow, { answerMs: null }, true), 'no', 'the peer has not been measured')
  t.is(decideHedge({ ...slow, answerMs: 1_100, elapsedMs: 0 }, quick, true), 'no', 'not worth it')
})

test('bounded scans cover every missing block and always include the first', (t) => {
  const missing = new MissingBlocks()
  missing.reset(Array.from({ length: 5_000 }, (_, i) => 2 * i))
  for (let i = 0; i < 100; i += 1) t.ok(missing.delete(2 * i))
  t.absent(missing.delete(2), 'once')
  const seen = new Set<number>()
  let max = 0
  for (let i = 0; i < 12; i += 1) {
    const near = [...missing.candidates()]
    t.is(near[0], 200)
    max = Math.max(max, near.length)
    for (const block of near) seen.add(block)
  }
  t.is(seen.size, 4_900)
  t.ok(max <= 1_024, 'each scan is bounded')
  missing.reset([])
  t.alike([...missing.candidates()], [])
})

test('recent blocks are served from a bounded cache', (t) => {
  const cache = new BlockCache()
  for (let i = 0; i < 12; i += 1) cache.put(i, new Uint8Array(MIB).fill(i))
  t.is(cache.read(11), null, 'those read last are left to the disk')
  t.is(cache.read(8), null)
  t.is(cache.read(3)?.[0], 3)
  t.is(cache.read(3)?.[0], 3, 'the last one read is read again')
  t.is(cache.read(4)?.[0], 4)
  t.is(cache.read(3), null)
  cache.setLastRead(9, new Uint8Array([9]))
  t.is(cache.read(9)?.[0], 9)
})

test('block announcements are batched', async (t) => {
  t.alike(toBlockRuns([7, 3, 4, 9, 5]), [
    { start: 3, length: 3 },
    { start: 7, length: 1 },
    { start: 9, length: 1 }
  ])
  const clock = new DrivenClock()
  const announced: (readonly BlockRun[])[] = []
  const batcher = new HaveBatcher(clock, (runs) => announced.push(runs))
  for (const start of [2, 1, 8]) batcher.add({ start, length: 1 })
  t.is(announced.length, 0)
  await clock.advance(100)
  t.alike(announced, [
    [
      { start: 1, length: 2 },
      { start: 8, length: 1 }
    ]
  ])
  batcher.add({ start: 3, length: 2 })
  batcher.flush()
  await clock.advance(1_000)
  t.is(announced.length, 2, 'once')
})
