/** When a member counts as doing no work, and how its answers say so. */
import test from 'brittle'
import { alloc } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import {
  answerRequest,
  beginInquiry,
  withAnswer
} from '../../../../lib/core/cutover/guard/inquiry.ts'
import { judgeWork, noPace, withScrape } from '../../../../lib/core/cutover/guard/progress.ts'
import { decideStop, type StopFacts } from '../../../../lib/core/cutover/guard/stop-guard.ts'
import {
  withWorkState,
  workStateOf,
  type WorkState
} from '../../../../lib/core/records/frames/group.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'

/** Scrapes a gauge every five seconds, and gives the state after each scrape. Other members keep rising. */
function statesOf(valueAt: (ms: number) => number, forMs: number): readonly (WorkState | null)[] {
  let pace = noPace
  return Array.from({ length: forMs / (5 * SECOND) }, (_, index) => {
    const nowMs = index * 5 * SECOND
    pace = withScrape(pace, { value: valueAt(nowMs), isGauge: true, nowMs, healthyForMs: nowMs })
    return judgeWork(new Map([['signed', pace]]), { nowMs, othersRoseMs: nowMs }).state
  })
}

test('a regular reading is late within about two of its gaps, at any pace', (t) => {
  for (const gapMs of [SECOND / 2, 6 * SECOND, MINUTE, 20 * MINUTE]) {
    const stopMs = Math.max(20 * gapMs, 2 * MINUTE)
    const states = statesOf((ms) => Math.floor(Math.min(ms, stopMs) / gapMs), 2 * stopMs)
    const pauseMs = states.indexOf('late') * 5 * SECOND - stopMs
    t.ok(pauseMs > gapMs && pauseMs <= 2.2 * gapMs + 15 * SECOND, `${gapMs}: ${pauseMs}`)
    t.is(states.at(-1), 'stalled')
  }
})

test('an irregular reading is seldom late, and one that never rises is not judged', (t) => {
  const random = new SeededRandom(1)
  let height = 0
  const states = statesOf(() => (height += Number(random.next() < 1 / 12)), 12 * HOUR)
  const shareOf = (state: WorkState): number =>
    states.filter((one) => one === state).length / states.length
  t.ok(shareOf('late') < 0.03 && shareOf('stalled') < 0.005, `${shareOf('late')}`)
  t.alike([...new Set(statesOf(() => 7, HOUR))], [null])
})

const to = { number: 1, atMs: 2 * SECOND }
const inquiryWith = (works: readonly (WorkState | null)[]) => ({
  ...beginInquiry('stop', 0),
  answers: new Map(
    works.map((work, index) => [
      `m${index}`,
      { state: 'available' as const, work, to, members: [] }
    ])
  )
})

const awaited = (work: WorkState | null, ...works: (WorkState | null)[]) => {
  const inquiry = inquiryWith(works)
  const facts = { nowMs: to.atMs, app: 'serving', maxUnavailable: 1, work, inquiry } as const
  const wait = decideStop({ ...facts, others: [...inquiry.answers.keys()] })
  return wait?.members.map(({ key, state }) => `${key} ${state}`) ?? null
}

test('a member waits for one that does less work, unless the whole group has stopped', (t) => {
  t.is(awaited('rising', 'steady', null), null)
  t.alike(awaited('steady', 'rising', 'late'), ['m1 stalled'])
  t.alike(awaited('late', 'rising', 'late'), ['m1 stalled'])
  t.alike(awaited('late', 'late', 'stalled'), ['m1 stalled'])
  t.is(awaited('late', 'late', 'late'), null)
  t.is(awaited(null, 'late', 'late'), null, 'a member that has joined during the standstill')
  t.is(awaited('stalled', 'rising', 'stalled'), null)
})

const mayStop = (work: WorkState, facts: Partial<StopFacts>): boolean => {
  const { answers, ...inquiry } = inquiryWith(['late', 'late'])
  const down = { state: 'down', to, members: [] } as const
  const common = {
    nowMs: to.atMs,
    app: 'serving',
    maxUnavailable: 1,
    others: ['m0', 'm1']
  } as const
  const asked = withAnswer(
    { ...inquiry, answers: new Map([['m1', answers.get('m1')!]]) },
    'm0',
    down
  )
  return decideStop({ ...common, ...facts, work, inquiry: asked }) === null
}

test('a member without work takes its fix beside failing members, but an idle one does not', (t) => {
  t.alike([mayStop('stalled', { isStandstill: true }), mayStop('stalled', {})], [true, false])
  t.alike(
    [mayStop('late', { isOutage: true }), mayStop('late', { isStandstill: true })],
    [true, false]
  )
})

const answer = (work: WorkState) => {
  const own = { key: 'a', app: 'serving', work: 'rising', isPreparing: false } as const
  return answerRequest({ ...own, inquiry: inquiryWith([work]) }, { key: 'm0', purpose: 'stop' })
}

test('a member that waits for a stalled one lets it go first', (t) => {
  t.alike([answer('rising').state, answer('stalled').state], ['next', 'available'])
})

test('an answer carries the state without adding a member', (t) => {
  const [node, other] = [alloc(32).fill(1), alloc(32).fill(2)]
  const fields = {
    id: alloc(16),
    node,
    state: 'available',
    group: null,
    signature: alloc(64)
  } as const
  for (const work of [null, 'rising', 'steady', 'late', 'stalled', 'crashed'] as const) {
    const members = withWorkState({ node, members: [node, other] }, work)
    t.alike([workStateOf({ ...fields, members }), new Set(members).size], [work, 2])
  }
})
