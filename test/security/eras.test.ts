// S80 to S84: failures between an era's announcement and its activation. The era list depends only
// on signed statements, and activation is permanent.
import test from 'brittle'
import { assert, property, shuffledSubarray } from 'fast-check'
import { DAY, HOUR, PPM } from '../../lib/core/base/units.ts'
import {
  draftAnnounce,
  draftCancel,
  draftDate,
  defaultEraTerms
} from '../../lib/publisher/drafts/era.ts'
import { lapsingEras } from '../../lib/publisher/drafts/orphaned-releases.ts'
import type { Era } from '../../lib/core/records/authority/era.ts'
import type { Statement } from '../../lib/core/records/authority/statement.ts'
import { eraReadiness, type EraReport } from '../../lib/core/rollout/eras/fleet-support.ts'
import type { Backing } from '../../lib/core/rollout/eras/lock-in.ts'
import { noEras, stepEras, type EraPhase } from '../../lib/core/rollout/eras/state-machine.ts'
import { eraPlans, type EraPlan } from '../../lib/core/rollout/eras/plans.ts'
import { nodeOf } from '../support/core/authority.ts'
import {
  foundNetwork,
  headUnder,
  makeEra,
  makeTrust,
  signEra,
  testNowMs
} from '../support/core/statements.ts'
import type { EraMemory } from '../../lib/core/rollout/eras/memory.ts'
import { codeOf } from '../support/error-code.ts'

const network = foundNetwork()
const atMs = testNowMs + 8 * DAY

function eraStatement(fields: Partial<Era>, signers?: readonly number[]): Statement {
  const head = headUnder(1, network.id)
  return signEra(network.id, makeEra(network.id, { head, name: 'mesh-2', ...fields }), signers)
}

const date = { action: 'date', at: atMs, onShort: 'force' } as const
const announced = eraStatement({})
const dated = eraStatement({ ...date, seq: 2 })

async function plansOf(...statements: readonly Statement[]): Promise<readonly EraPlan[]> {
  const node = await nodeOf(network)
  await node.take(...statements)
  return eraPlans(node.authority.trustState)
}

interface StepOptions {
  readonly memory?: EraMemory
  readonly nowMs?: number
  readonly isClockOff?: boolean
  readonly backing?: Backing
}

const silent: Backing = { ready: false, backedPpm: 0, nodes: 100 }

function step(plans: readonly EraPlan[] | null, options: StepOptions = {}) {
  const { memory = noEras, nowMs = testNowMs, isClockOff = false, backing = silent } = options
  return stepEras({ plans, memory, nowMs, isClockOff, counters: {}, backing: () => backing })
}

function phaseOf({ eras }: ReturnType<typeof step>): EraPhase | undefined {
  return eras[0]?.phase
}

function signals(have: number, of: number): readonly EraReport[] {
  return Array.from({ length: of }, (_, n) => ({ bits: n < have ? 1 : 0, weight: 1 }))
}

test('S81: the era list is independent of statement order and repetition', async (t) => {
  const other = eraStatement({ name: 'wire-3', bit: 1 })
  const sooner = eraStatement({ ...date, name: 'wire-3', bit: 1, seq: 2, at: atMs - HOUR })
  const moved = eraStatement({ ...date, seq: 3, at: atMs + DAY })
  const statements = [announced, dated, moved, other, sooner]
  const expected = await plansOf(...statements)
  t.alike(
    expected.map(({ name, seq }) => [name, seq]),
    [
      ['wire-3', 2],
      ['mesh-2', 3]
    ],
    'sorted by date, using the newest statement'
  )
  const anyOrder = property(
    shuffledSubarray([...statements, ...statements], { minLength: statements.length * 2 }),
    async (shuffled) => {
      const plans = await plansOf(...shuffled)
      return JSON.stringify(plans) === JSON.stringify(expected)
    }
  )
  await assert(anyOrder, { numRuns: 20 })
})

test('S81: replaying an older list does not activate a cancelled era', async (t) => {
  const cancelled = await plansOf(announced, dated, eraStatement({ action: 'cancel', seq: 3 }))
  const { memory } = step(cancelled)
  const replayed = step(await plansOf(announced, dated), { memory, nowMs: atMs + DAY })
  t.is(phaseOf(replayed), 'lapsed')
})

test('an era statement without a quorum is ignored', async (t) => {
  const plans = await plansOf(announced, dated, eraStatement({ action: 'cancel', seq: 9 }, [1]))
  t.alike([plans[0]?.seq, plans[0]?.status], [2, 'dated'])
})

test('conflicting era statements are disputed until a higher one arrives', async (t) => {
  const rival = eraStatement({ ...date, seq: 2, at: atMs + DAY })
  const plans = await plansOf(announced, dated, rival)
  t.is(phaseOf(step(plans, { nowMs: atMs + 9 * DAY })), 'disputed')
  const ended = await plansOf(announced, dated, rival, eraStatement({ ...date, seq: 3 }))
  t.is(phaseOf(step(ended, { nowMs: atMs })), 'active')
})

test('S82: dates too soon, too late to be moved, or beyond the trust', async (t) => {
  const node = await nodeOf(network)
  const { authority } = node
  const readiness = eraReadiness({ bit: 0, ...defaultEraTerms }, { now: [], hours: [], nodes: 0 })
  const forced = { onShort: 'force', forced: true, readiness, signed: 0 } as const
  const draft =
    (at: number, nowMs = testNowMs) =>
    () =>
      draftDate(authority.trustState, 'mesh-2', {
        date: { source: 'time', atMs: at },
        nowMs,
        ...forced
      })
  const terms = { ...defaultEraTerms, noticeMs: 71 * HOUR }
  const hasty = () =>
    draftAnnounce(authority.trustState, 'mesh-2', { terms, nowMs: testNowMs, signed: 0 })
  t.is(await codeOf(hasty), 'ERA_TOO_SOON')
  await node.take(announced)
  t.is(await codeOf(draft(testNowMs - 1)), 'ERA_TOO_SOON', 'in the past')
  t.is(await codeOf(draft(testNowMs + 7 * DAY - 1)), 'ERA_TOO_SOON', 'within the notice')
  t.is(
    await codeOf(draft(network.trust.expiresMs)),
    'ERA_TOO_SOON',
    'the trust has expired by then'
  )
  t.is(await codeOf(draft(atMs)), null)
  await node.take(dated)
  const late = atMs - 47 * HOUR
  t.is(await codeOf(draft(late + 9 * DAY, late)), 'ERA_TOO_SOON', 'moved in the last 48 hours')
  const cancel = (nowMs: number, isLate: boolean) => () =>
    draftCancel(authority.trustState, 'mesh-2', { nowMs, signed: 0, late: isLate })
  t.is(await codeOf(cancel(late, false)), 'ERA_TOO_SOON')
  t.is(await codeOf(cancel(late, true)), null)
  t.is(await codeOf(cancel(atMs, true)), 'ERA_TOO_SOON', 'an active era cannot be cancelled')

  // Nodes ignore a date that is too soon even if a quorum signs it.
  const signedTooSoon = await plansOf(
    announced,
    eraStatement({ ...date, seq: 2, at: testNowMs + DAY })
  )
  t.is(phaseOf(step(signedTooSoon, { nowMs: atMs })), 'void')
})

test('an active era stays active if moved, cancelled or unsigned', async (t) => {
  const { memory } = step(await plansOf(announced, dated), { nowMs: atMs })
  const later = [
    await plansOf(announced, dated, eraStatement({ action: 'cancel', seq: 3 })),
    await plansOf(announced, dated, eraStatement({ ...date, seq: 3, at: atMs + 30 * DAY })),
    [],
    null
  ]
  for (const plans of later) t.is(phaseOf(step(plans, { memory, nowMs: atMs + 1 })), 'active')
  t.is(step(null, { memory, nowMs: 0 }).memory, memory, 'setting the clock back has no effect')
})

test('an era that would lose its quorum under a new trust is reported', async (t) => {
  const node = await nodeOf(network)
  await node.take(announced, dated)
  const namesAfter = (members: readonly number[]): readonly string[] => {
    const release = { members, threshold: 2 }
    const next = makeTrust({ version: 2, roles: { release } })
    return lapsingEras(node.authority.trustState, next).map(
      ({ body }) => `${body.name} ${body.seq}`
    )
  }
  t.alike(namesAfter([1, 2, 5]), [])
  t.alike(namesAfter([2, 5, 6]), ['mesh-2 2'], 'only the newest statement counts')
})

test('S84: an unreadable list keeps its previous value', async (t) => {
  const { memory } = step(await plansOf(announced, dated))
  t.is(phaseOf(step(null, { memory, nowMs: atMs - 1 })), 'dated')
  t.is(phaseOf(step(null, { memory, nowMs: atMs })), 'active')
  t.alike(step(null).eras, [], 'no entries are added')
})

test('a partition across the date: both sides switch at the same moment', async (t) => {
  const plans = await plansOf(announced, dated)
  const sides = [step(plans), step(plans)].map(({ memory }) => [
    phaseOf(step(plans, { memory, nowMs: atMs - 1 })),
    step(plans, { memory, nowMs: atMs + 5 * HOUR }).eras[0]?.begunMs
  ])
  t.alike(sides, [
    ['dated', atMs],
    ['dated', atMs]
  ])
})

test('a node whose clock is ten days off waits, then converges with the others', async (t) => {
  const plans = await plansOf(announced, dated)
  const wrong = step(plans, { nowMs: testNowMs + 10 * DAY, isClockOff: true })
  t.alike([phaseOf(wrong), wrong.eras[0]?.waitsForClock], ['dated', true])
  const late = step(plans, { memory: wrong.memory, nowMs: atMs + DAY })
  t.alike([phaseOf(late), late.eras[0]?.begunMs], ['active', atMs])
})

test('S83: no date is set below the required share unless a quorum forces it', async (t) => {
  const node = await nodeOf(network)
  const { authority } = node
  await node.take(announced)
  const draft = (have: number, forced: boolean, hours = 2) =>
    codeOf(() => {
      const now = signals(have, 100)
      const heard = { now, hours: Array.from({ length: hours }, () => now), nodes: 100 }
      const readiness = eraReadiness({ bit: 0, ...defaultEraTerms }, heard)
      const request = { onShort: 'force', forced, readiness, nowMs: testNowMs, signed: 0 } as const
      draftDate(authority.trustState, 'mesh-2', { date: { source: 'time', atMs }, ...request })
    })
  t.is(await draft(94, false), 'ERA_SHARE_LOW')
  t.is(await draft(95, false), null)
  t.is(await draft(100, false, 1), 'ERA_SHARE_LOW', 'three censuses in a row, not two')
  t.is(await draft(50, true), null)
  const half = eraReadiness(
    { bit: 0, thresholdPpm: 960_000, censuses: 1 },
    { now: signals(970, 1_000), hours: [], nodes: 1_000_000 }
  )
  t.absent(half.ready, 'sampling error is accounted for')
  const weighed = [
    { bits: 1, weight: 9 },
    { bits: 0, weight: 1 }
  ]
  const heavy = eraReadiness({ bit: 0, ...defaultEraTerms }, { now: weighed, hours: [], nodes: 2 })
  t.is(heavy.share.ppm, 900_000, 'by weight')
})

test('S83: a fleet-decided date is locked in, postponed or abandoned', async (t) => {
  const before = atMs - 2 * DAY
  for (const [onShort, end] of [
    ['postpone', 'postponed'],
    ['fail', 'failed']
  ] as const) {
    const plans = await plansOf(announced, eraStatement({ ...date, onShort, seq: 2 }))
    const started = step(plans, { nowMs: before })
    t.is(phaseOf(started), 'signalling')
    t.is(phaseOf(step(plans, { memory: started.memory, nowMs: atMs })), end)

    const ready = step(plans, { nowMs: before, backing: { ready: true, backedPpm: 0, nodes: 100 } })
    t.is(phaseOf(ready), 'signalling', 'a single node cannot lock in a date')
    t.ok(ready.memory.eras[0]?.signalsLockIn, 'it signals support')
    const backing = { ready: false, backedPpm: PPM / 2 + 1, nodes: 100 }
    const locked = step(plans, { memory: ready.memory, nowMs: before, backing })
    t.is(phaseOf(locked), 'locked-in')
    t.is(phaseOf(step(plans, { memory: locked.memory, nowMs: atMs })), 'active')

    const late = { ready: true, backedPpm: 0, nodes: 100 }
    const tooLate = step(plans, { nowMs: atMs - HOUR, backing: late })
    t.absent(tooLate.memory.eras[0]?.signalsLockIn, 'no new votes on the last day')
    const away = step(plans, { memory: started.memory, nowMs: atMs + HOUR, backing })
    t.is(phaseOf(away), 'active', 'a node that was offline follows the fleet')
  }
})

test('S83: near the threshold a fleet agrees, a day before the date', async (t) => {
  const plans = await plansOf(announced, eraStatement({ ...date, onShort: 'postpone', seq: 2 }))
  for (const first of [10, 49, 51, 90]) {
    let memories = Array.from({ length: 100 }, () => noEras)
    for (let hour = 0; hour < 30; hour++) {
      const nowMs = atMs - 30 * HOUR + hour * HOUR
      const backed = memories.filter(({ eras }) => eras[0]?.signalsLockIn === true).length
      memories = memories.map((memory, n) => {
        const backing = { ready: n < first, backedPpm: (backed * PPM) / 100, nodes: 100 }
        return step(plans, { memory, nowMs, backing }).memory
      })
    }
    const ends = memories.map((memory) => phaseOf(step(plans, { memory, nowMs: atMs })))
    t.alike([...new Set(ends)], [first > 50 ? 'active' : 'postponed'], `${first} of 100 at first`)
  }
})
