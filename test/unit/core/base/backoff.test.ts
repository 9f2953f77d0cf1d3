import test from 'brittle'
import { backoffMs, type Backoff } from '../../../../lib/core/base/backoff.ts'

const delays = (backoff: Backoff): number[] =>
  [1, 2, 3, 4, 5].map((count) => backoffMs(count, backoff))

test('a delay grows by its factor up to the maximum', (t) => {
  t.alike(delays({ leastMs: 100, mostMs: 1_000 }), [100, 200, 400, 800, 1_000])
  t.alike(delays({ leastMs: 100, mostMs: 400, factor: 1.5 }), [100, 150, 225, 337.5, 400])
  t.alike(delays({ leastMs: 1, mostMs: Infinity, factor: 4 }), [1, 4, 16, 64, 256])
})

test('a delay stays within its limits for any count', (t) => {
  const backoff = { leastMs: 100, mostMs: 1_000 }
  t.is(backoffMs(0, backoff), 100)
  t.is(backoffMs(Number.MAX_SAFE_INTEGER, backoff), 1_000)
})
