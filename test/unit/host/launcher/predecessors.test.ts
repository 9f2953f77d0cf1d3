/** A new worker waits for the old ones whose work it may do, and for no others. */
import test from 'brittle'
import { mustWaitFor } from '../../../../lib/host/launcher/workers/process-set.ts'
import type { ProcessOrder } from '../../../../lib/host/launcher/types.ts'

/** Each word is `NAME`, with `=COMMAND`, `*COUNT`, `@` for a schedule or `!` for one node only. */
function membersOf(words: string, release: string, isOverlap: boolean) {
  const orders = words.split(' ').map((word): ProcessOrder => {
    const [, name = '', command = name, count = 1, mark] = /^(\w+)(?:=(\w+))?(?:\*(\d))?(.)?$/.exec(
      word
    )!
    const runs = mark === '@' ? 'scheduled' : mark === '!' ? 'elected' : 'always'
    const argv = [`/versions/${release}/${command}`]
    const run = {
      release,
      gen: '0-1',
      argv,
      env: {},
      cwd: '/',
      ports: [],
      signal: 'SIGTERM'
    } as const
    return {
      name,
      count: Number(count),
      runs,
      overlaps: isOverlap && runs === 'always',
      graceMs: 0,
      run
    }
  })
  return orders.flatMap((order) =>
    Array.from({ length: order.count }, (_, index) => ({ order, instance: index + 1, orders }))
  )
}

/** For each new instance, the old ones that it waits for. */
function waits(from: string, to: string, overlaps = [false, false]): string {
  const old = membersOf(from, 'r1', overlaps[0]!)
  const label = ({ order, instance }: (typeof old)[number]) => `${order.name}${instance}`
  return membersOf(to, 'r2', overlaps[1]!)
    .map(
      (next) =>
        `${label(next)}:${old
          .filter((one) => mustWaitFor(next, one))
          .map(label)
          .join()}`
    )
    .join(' ')
}

test('under exclusive, a worker waits for every old one that it may replace', (t) => {
  t.is(waits('a', 'b'), 'b1:a1', 'renamed')
  t.is(waits('a b', 'b'), 'b1:a1,b1', 'merged')
  t.is(waits('a', 'a b'), 'a1:a1 b1:a1', 'split')
  t.is(waits('a b', 'a=b b=a'), 'a1:a1,b1 b1:a1,b1', 'swapped')
  t.is(waits('a*2', 'a'), 'a1:a1,a2', 'fewer instances')
  t.is(waits('a', 'a*2'), 'a1:a1 a2:a1', 'more instances')
  t.is(waits('a', 'a@ b'), 'a1:a1 b1:a1', 'its name has gone to a schedule')
  t.is(waits('a', 'b', [true, false]), 'b1:a1', 'the release introduces exclusive')
  t.is(waits('a', 'b', [false, true]), 'b1:a1', 'and is rolled back')
})

test('a slow worker does not hold up the others of an ordinary release', (t) => {
  t.is(waits('a b', 'a b'), 'a1:a1 b1:b1')
  t.is(waits('a=x b=x', 'a=x b=x'), 'a1:a1 b1:b1', 'with the same command')
  t.is(waits('a b', 'a=x b=y'), 'a1:a1 b1:b1', 'with new commands')
  t.is(waits('a*2', 'a*2'), 'a1:a1 a2:a2')
  t.is(waits('a x@', 'b y@'), 'b1:a1 y1:', 'scheduled runs')
})

test('under overlap, only a process for one node waits', (t) => {
  t.is(waits('a b', 'a c', [true, true]), 'a1: c1:')
  t.is(waits('a x!', 'b y!', [true, true]), 'b1: y1:x1')
})
