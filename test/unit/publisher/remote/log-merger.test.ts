import test from 'brittle'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { HOUR } from '../../../../lib/core/base/units.ts'
import type { RemoteReply } from '../../../../lib/core/records/frames/remote.ts'
import { LogMerger } from '../../../../lib/publisher/remote/log-merger.ts'
import { keyOf, testNowMs } from '../../../support/core/statements.ts'

function reply(
  node: number,
  seq: number,
  nowMs: number,
  lines: Record<string, number>
): RemoteReply {
  const timed = Object.entries(lines).map(([text, agoMs]) => ({
    atMs: nowMs - agoMs,
    release: '',
    text: fromText(text)
  }))
  return {
    node: keyOf(node),
    seq,
    nowMs,
    state: 'current',
    message: '',
    ticket: null,
    skippedBytes: 0,
    lines: timed
  }
}

test('lines are ordered by time despite wrong clocks, and gaps and repeats are noticed', (t) => {
  const merger = new LogMerger()
  merger.add(reply(1, 0, testNowMs, { a: 9_000, c: 5_000 }), testNowMs)
  merger.add(reply(2, 0, testNowMs + HOUR / 2, { b: 7_000, d: 3_000 }), testNowMs)
  for (let i = 0; i < 2; i++) merger.add(reply(1, 2, testNowMs, { e: 100 }), testNowMs)
  const take = (untilMs: number) =>
    merger
      .take(untilMs)
      .map(({ text, missingBytes }) => (missingBytes === undefined ? text : 'gap'))
  t.alike(take(testNowMs - 1_000), ['a', 'b', 'c', 'd'])
  t.alike(take(Infinity), ['gap', 'e'])
})
