/** Tests the schedule on which a statement search escalates. */
import test from 'brittle'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import {
  beginSearch,
  advanceSearch,
  idleSearch,
  type SearchState
} from '../../../../lib/net/gossip/search/statement-search.ts'

/** Lists the steps taken when polling every `everyMs` until `untilMs`. */
function collectSteps(
  untilMs: number,
  everyMs: number,
  from: SearchState = beginSearch(idleSearch, 0)
): string[] {
  const taken: string[] = []
  let state = from
  for (let nowMs = 0; nowMs <= untilMs; nowMs += everyMs) {
    const next = advanceSearch(state, nowMs)
    state = next.state
    if (next.step !== null) taken.push(`${next.step} at ${nowMs / MINUTE}`)
  }
  return taken
}

test('S40 the search takes six steps, starting immediately, five minutes apart', (t) => {
  t.alike(collectSteps(30 * MINUTE, MINUTE), [
    '1 at 0',
    '2 at 5',
    '3 at 10',
    '4 at 15',
    '5 at 20',
    '6 at 25'
  ])
})

test('S37 after the last step the search pauses for an hour and repeats', (t) => {
  const taken = collectSteps(24 * HOUR, MINUTE)
  t.is(taken[6], '1 at 85')
  t.is(taken[11], '6 at 110')
  t.is(taken.length, 102, '17 cycles per day')
})

test('no step is skipped after a long sleep', (t) => {
  const woken = advanceSearch({ step: 1, dueMs: 5 * MINUTE }, 9 * HOUR)
  t.is(woken.step, 2)
  t.alike(woken.state, { step: 2, dueMs: 9 * HOUR + 5 * MINUTE })
  t.is(advanceSearch(woken.state, 9 * HOUR).step, null, 'not repeated at the same instant')
})

test('an idle search does not escalate, and a running one is not restarted', (t) => {
  t.alike(advanceSearch(idleSearch, HOUR), { state: idleSearch, step: null })
  const { state } = advanceSearch(beginSearch(idleSearch, 7), 7)
  t.is(beginSearch(state, 8), state)
  t.alike(
    beginSearch(idleSearch, 9),
    { step: 0, dueMs: 9 },
    'the next search starts at the first step'
  )
})
