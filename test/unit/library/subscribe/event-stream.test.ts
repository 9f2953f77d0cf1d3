/** Tests event delivery to listeners, promises and async iterators. */
import test from 'brittle'
import { EventStream } from '../../../../lib/library/subscribe/event-stream.ts'
import type {
  ReleaseInfo,
  SubscriptionEvent
} from '../../../../lib/library/subscribe/subscribe-types.ts'

function release(seq: number): ReleaseInfo {
  const fields = { id: `r${seq}`, channel: 'stable', label: `1.${seq}`, notes: '' }
  return { ...fields, epoch: 1, seq, kind: 'code', bytes: 1 }
}

function admitted(seq: number): SubscriptionEvent {
  return { tag: 'release', release: release(seq) }
}

test('a listener receives only its event type, until it unsubscribes', (t) => {
  const events = new EventStream()
  const received: number[] = []
  const off = events.on('release', (event) => received.push(event.release.seq))
  events.emit(admitted(1))
  events.emit({ tag: 'halted', release: release(2), undo: false, back: null })
  off()
  off()
  events.emit(admitted(3))
  t.alike(received, [1])
})

test('a listener added twice is called twice', (t) => {
  const events = new EventStream()
  let received = 0
  const listener = (): void => {
    received += 1
  }
  const off = events.on('release', listener)
  events.on('release', listener)
  events.emit(admitted(1))
  off()
  events.emit(admitted(2))
  t.is(received, 3)
})

test('only the first iterator replays earlier events', async (t) => {
  const events = new EventStream()
  events.emit(admitted(1))
  const first = events.iterate()
  events.emit(admitted(2))
  const second = events.iterate()
  events.emit(admitted(3))
  t.alike(await take(first, 3), [1, 2, 3])
  t.alike(await take(second, 1), [3])
})

test('pending next() calls resolve in order', async (t) => {
  const events = new EventStream()
  const iterator = events.iterate()
  const waiting = Promise.all([iterator.next(), iterator.next()])
  events.emit(admitted(1))
  events.emit(admitted(2))
  t.alike(
    (await waiting).map((result) => seqOf(result.value)),
    [1, 2]
  )
})

test('buffered events drain before the end, and an error is thrown once', async (t) => {
  const events = new EventStream()
  const iterator = events.iterate()
  events.emit(admitted(1))
  events.end(new Error('no disk'))
  events.emit(admitted(2))
  t.alike(await take(iterator, 1), [1])
  await t.exception(iterator.next(), /no disk/)
  t.is((await iterator.next()).done, true)
  t.is((await events.iterate().next()).done, true, 'a late iteration ends at once')
})

test('once() resolves with the next matching event, or rejects on close', async (t) => {
  const events = new EventStream()
  events.emit(admitted(1))
  const next = events.once('release')
  const other = events.once('fetched')
  events.emit({ tag: 'halted', release: release(2), undo: false, back: null })
  events.emit(admitted(3))
  t.is((await next).release.seq, 3, 'earlier events are ignored')
  const rejected = t.exception(other, /closed before a "fetched"/)
  events.end()
  await rejected
  await t.exception(events.once('turn'), /closed before/)
})

test('a pending iterator finishes on close', async (t) => {
  const events = new EventStream()
  const next = events.iterate().next()
  events.end()
  t.is((await next).done, true)
})

test('a returned iterator discards its events', async (t) => {
  const events = new EventStream()
  const iterator = events.iterate()
  events.emit(admitted(1))
  await iterator.return?.()
  events.emit(admitted(2))
  t.is((await iterator.next()).done, true)
})

test('a slow iterator drops the oldest events', async (t) => {
  const events = new EventStream()
  const slow = events.iterate()
  for (let seq = 1; seq <= 2_000; seq++) events.emit(admitted(seq))
  const [first] = await take(slow, 1)
  t.is(first, 2_000 - 1_024 + 1)
})

async function take(from: AsyncIterator<SubscriptionEvent>, count: number): Promise<number[]> {
  const seqs: number[] = []
  while (seqs.length < count) {
    const { value } = (await from.next()) as IteratorResult<SubscriptionEvent, undefined>
    seqs.push(seqOf(value))
  }
  return seqs
}

function seqOf(event: SubscriptionEvent | undefined): number {
  return event !== undefined && 'release' in event ? event.release.seq : -1
}
