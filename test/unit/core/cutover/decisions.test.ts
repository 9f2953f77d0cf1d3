/** The row that a node logs is what it does, and its failure state changes only as permitted. */
import test from 'brittle'
import { lateRetryRows, oldVersionBackRows } from '../../../../lib/core/blame/other-rows.ts'
import { processRows } from '../../../../lib/core/blame/process-rows.ts'
import { enterPhase } from '../../../../lib/core/cutover/edges/previous-version-test.ts'
import { StepBuilder } from '../../../../lib/core/cutover/step-builder.ts'
import { playRandomEvents } from '../../../support/core/cutover/random-events.ts'
import {
  releaseA,
  releaseB,
  type SimulatedHost
} from '../../../support/core/cutover/simulated-host.ts'
import { breakStarts, crash, oneWay, upgraded } from '../../../support/core/cutover/situations.ts'
import { seedFor } from '../../../support/publisher/simulation.ts'

const seeds = (first: number, length: number) => Array.from({ length }, (_, i) => first + i)

test('under random events, each logged row is carried out', (t) => {
  const reached = new Set<string>()
  for (const seed of [...seeds(1, 60), ...seeds(seedFor(61), 60)])
    playRandomEvents(seed, ({ state }) => reached.add(state.failure?.kind ?? 'none'))
  t.alike([...reached].toSorted(), [
    'cannot-return',
    'cannot-roll-back',
    'checking-old-version',
    'held',
    'late',
    'none',
    'rollback-failed'
  ])
})

/** Each row claims an action that its caller does not take. */
const untrueActions = {
  'fails-without-rollback': 'roll-back',
  'no-way-to-test': 'test-previous',
  'process-failed': 'keep',
  'probe-is-enough': 'switch',
  'restart-completed': 'test-beside'
}

test('a planted row that says something else than the node does is found', async (t) => {
  const rows = [...processRows, ...lateRetryRows, ...oldVersionBackRows]
  for (const [name, untrue] of Object.entries(untrueActions)) {
    const row = rows.find((one) => one.name === name)!
    const { action } = row
    Object.assign(row, { action: untrue })
    await t.exception(
      () => seeds(1, 300).forEach((seed) => playRandomEvents(seed)),
      new RegExp(`${name} is logged`)
    )
    Object.assign(row, { action })
  }
})

const builderOf = ({ state, nowMs }: SimulatedHost) => new StepBuilder(state, nowMs)

test('a stuck op has a failure state, also for a new daemon', (t) => {
  const rejected = breakStarts(upgraded(2), releaseA)
  rejected.dispatch({ tag: 'rollback' })
  t.is(rejected.state.lastDecision?.row.name, 'rejected-by-operator')
  const nodes = {
    'cannot-roll-back': crash(upgraded(2, oneWay), releaseB),
    'cannot-return': rejected,
    'rollback-failed': crash(upgraded(2), releaseA, releaseB)
  }
  for (const [kind, sim] of Object.entries(nodes)) {
    t.is(sim.state.failure?.kind, kind)
    sim.restart(true)
    t.is(sim.state.failure?.kind, kind)
  }
})

test('a transition that is not permitted throws', async (t) => {
  const late = upgraded(12)
  late.dispatch({ tag: 'unhealthy', slot: late.state.live })
  await t.exception(
    () => enterPhase(builderOf(late), 'confirmed'),
    /observing cannot become confirmed/
  )
  const held = { kind: 'held', reason: 'health' } as const
  await t.exception(() => builderOf(late).failure(held), /observing cannot become held/)

  const committed = builderOf(upgraded(12))
  committed.failure(held)
  await t.exception(() => committed.result(false), /held does not fit the op/)
  const stuck = builderOf(crash(upgraded(2, oneWay), releaseB))
  stuck.failure(null)
  await t.exception(() => stuck.result(false), /a stuck op has a failure state/)
})
