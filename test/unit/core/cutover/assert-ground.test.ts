/** The cutover refuses a new switch to another release that has no ground. */
import test from 'brittle'
import { HOUR } from '../../../../lib/core/base/units.ts'
import { StepBuilder } from '../../../../lib/core/cutover/step-builder.ts'
import { concat } from '../../../../lib/core/base/bytes.ts'
import { decodeJournal, encodeJournalLine } from '../../../../lib/core/records/journal.ts'
import {
  installed,
  Killed,
  releaseA,
  releaseB,
  SimulatedHost
} from '../../../support/core/cutover/simulated-host.ts'
import { crash, oneWay, upgraded } from '../../../support/core/cutover/situations.ts'

test('an upgrade without a ground is refused before anything is journaled', async (t) => {
  for (const ground of [null, 'rollback'] as const) {
    const sim = installed(releaseA)
    sim.dispatch({ tag: 'set-target', release: releaseB, kind: 'code' })
    const { writes } = sim
    await t.exception(
      () => sim.dispatch({ tag: 'upgrade', release: releaseB, ground }),
      /an upgrade requires a ground/
    )
    t.alike([sim.writes, sim.serving], [writes, releaseA])
  }
})

test('a rollback or a return cannot use the ground of the upgrade', async (t) => {
  const trial = upgraded(2)
  const back = { ...trial.state.op!, state: 'back' } as const
  await t.exception(
    () => new StepBuilder(trial.state, trial.nowMs).edge('rollBackOnFailure', back),
    /a rollback requires its ground/
  )
  const stuck = crash(upgraded(2, oneWay), releaseB)
  const switched = { ...stuck.state.op!, next: stuck.pointer }
  await t.exception(
    () => new StepBuilder(stuck.state, stuck.nowMs).edge('rollbackFailed', switched),
    /after a failed rollback requires its ground/
  )
})

test('a first install, a restart and new settings need no ground', (t) => {
  const sim = new SimulatedHost()
  sim.dispatch({ tag: 'set-target', release: releaseA, kind: 'code' })
  sim.dispatch({ tag: 'upgrade', release: releaseA, ground: null })
  const plan = { handover: 'overlap', warmMs: 0, level: 0, split: false, maxPauseMs: null } as const
  for (const event of [
    { tag: 'restart' },
    { tag: 'apply-settings', plan, mustStopFirst: false }
  ] as const) {
    sim.advance(HOUR)
    sim.dispatch(event)
  }
  t.alike([sim.serving, sim.commands('start').length], [releaseA, 3])
})

test('a rollback that an older daemon has journaled is finished from any point', (t) => {
  for (const plan of [{}, { ...oneWay, back: 'snapshot' } as const]) {
    for (let point = 1; point <= 6; point++) {
      const sim = upgraded(2, plan)
      sim.killAfter = sim.points + point
      try {
        sim.dispatch({ tag: 'rollback' })
      } catch (error) {
        if (!(error instanceof Killed)) throw error
      }
      const lines = decodeJournal(sim.journal).lines.map((line) => {
        Reflect.deleteProperty(line, 'ground')
        return encodeJournalLine(line, line.seq, line.ts)
      })
      sim.journal = concat(lines)
      sim.killAfter = Infinity
      sim.restart(false)
      t.is(sim.serving, releaseA, `point ${point}`)
    }
  }
})
