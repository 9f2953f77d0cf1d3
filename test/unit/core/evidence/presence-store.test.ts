import test from 'brittle'
import { alloc, toHex } from '../../../../lib/core/base/bytes.ts'
import { DAY, SECOND } from '../../../../lib/core/base/units.ts'
import { PresenceStore } from '../../../../lib/core/evidence/presence-store.ts'
import type { Presence } from '../../../../lib/core/records/evidence/types.ts'
import { signEvidence } from '../../../../lib/core/trust/sign.ts'
import { nodePair, testNowMs } from '../../../support/core/statements.ts'

const pair = nodePair(1)
const valid = (): boolean => true

function record(state: Presence['state'], seq: number, atMs = testNowMs, ttlS = 45) {
  const body = { tag: 'presence', presence: { state, running: alloc(8) } } as const
  const draft = { subject: alloc(16), stage: 0, interval: 0, seq, ttlS, body }
  return signEvidence(alloc(32), pair, draft, Math.floor(atMs / SECOND))
}

test('the newest record of a node is kept, in any order of arrival', (t) => {
  const records = [record('started', 1), record('left', 2), record('idle', 2)]
  const states = [records, records.toReversed()].map((list) => {
    const store = new PresenceStore()
    for (const item of list) store.offer(item, testNowMs, valid)
    return [...store.all.values()].map(({ state, seq }) => `${state} ${seq}`).join()
  })
  t.is(states[0], states[1])
  t.ok(states[0]?.endsWith(' 2'))
})

test('forged, replayed and old records do not keep a node present', (t) => {
  const store = new PresenceStore()
  const first = record('started', 1)
  const laterMs = testNowMs + 60 * SECOND
  t.is(store.offer(first, testNowMs + 2 * DAY, valid).answer, 'ignored')
  store.offer(first, testNowMs, valid)
  t.is(store.offer(first, laterMs, valid).answer, 'duplicate')
  t.is(store.offer(record('left', 2), laterMs, () => false).answer, 'rejected')
  t.is(store.all.get(toHex(pair.key))?.heardMs, testNowMs)
})

test('a node cannot announce an interval of more than ten minutes', (t) => {
  const store = new PresenceStore()
  store.offer(record('started', 1, testNowMs, 30 * 86_400), testNowMs, valid)
  t.is(store.all.get(toHex(pair.key))?.everyMs, 600 * SECOND)
})

test('a heartbeat causes no decision, and a departure is sent at once', (t) => {
  const store = new PresenceStore()
  const offer = (state: Presence['state'], seq: number, afterS: number) => {
    const atMs = testNowMs + afterS * SECOND
    return store.offer(record(state, seq, atMs), atMs, valid)
  }
  t.absent(offer('started', 1, 0).isRoutine)
  t.ok(offer('started', 2, 45).isRoutine)
  t.absent(offer('started', 3, 300).isRoutine, 'the node is back')
  t.is(offer('left', 4, 310).spread, 'eager')
})
