import test from 'brittle'
import { alloc } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { DialFailures } from '../../../../lib/net/gossip/discovery/dial-failures.ts'
import type { DialFailure } from '../../../../lib/net/gossip/discovery/no-peers.ts'

const [key, otherKey] = [alloc(32), alloc(32).fill(1)]

/** The seconds between dials that all fail, if the node tries every second for an hour. */
function delays(why: DialFailure, isAlone: boolean): readonly number[] {
  let nowMs = 0
  const failures = new DialFailures(() => nowMs)
  const dials: number[] = []
  for (; nowMs < HOUR; nowMs += SECOND) {
    if (!failures.mayDial(key, () => isAlone)) continue
    failures.add(key, why)
    dials.push(nowMs / SECOND)
  }
  return dials.slice(1).map((at, index) => at - dials[index]!)
}

test('a peer that is online but out of reach is dialled less and less often', (t) => {
  for (const why of ['blocked', 'symmetric'] as const) {
    t.alike(delays(why, false), [5, 10, 20, 40, 80, 160, 320, 600, 600, 600, 600])
    t.alike([...new Set(delays(why, true))], [5, 10, 20, 30], 'a node without peers keeps trying')
  }
  t.alike([...new Set(delays('silent', false))], [1], 'an offline peer adds no delay')
})

test('a failure ends with a connection, a new address or its age', (t) => {
  let nowMs = 0
  const failures = new DialFailures(() => nowMs)
  const state = () => [
    failures.causes,
    [key, otherKey].map((k) => failures.mayDial(k, () => false))
  ]
  failures.add(key, 'blocked')
  failures.add(otherKey, 'symmetric')
  t.alike(state(), [
    ['blocked', 'symmetric'],
    [false, false]
  ])
  failures.delete(key)
  t.alike(state(), [['symmetric'], [true, false]])
  failures.clear()
  t.alike(state(), [[], [true, true]])
  failures.add(key, 'blocked')
  nowMs += 20 * MINUTE
  t.alike(state(), [[], [true, true]])
})
