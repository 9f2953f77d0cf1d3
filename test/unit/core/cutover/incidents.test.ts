/** A seeded search for an incident in which a node breaks a rule, and a planted fault for each rule. */
import test from 'brittle'
import { outgoingRows } from '../../../../lib/core/blame/other-rows.ts'
import type { Event } from '../../../../lib/core/cutover/events.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { playIncident, type Incident } from '../../../support/core/cutover/incidents.ts'
import { seedFor } from '../../../support/publisher/simulation.ts'

function randomIncident(seed: number): Incident {
  const random = new SeededRandom(seed)
  const below = (limit: number): number => Math.floor(random.next() * limit)
  const pick = <const T>(...choices: readonly T[]): T => choices[below(choices.length)]!
  // The outage begins in the handover, beside the standby, or in or after the trial.
  const outageAtS = below(pick(10, 70, 900))
  const outageForS = 5 + below(pick(60, 300, 1200))
  return {
    handover: pick('overlap', 'overlap', 'exclusive'),
    running: pick('unready', 'exits'),
    starting: pick('unready', 'exits'),
    logsConnectionErrors: pick(true, false),
    isBad: pick(true, false, false),
    migration: pick('none', 'harmless', 'breaks-old'),
    outageAtS,
    outageForS,
    command: pick('none', 'none', 'apply', 'abort', 'rollback', 'next'),
    commandAtS: outageAtS + below(outageForS + 30)
  }
}

test('commands end each wait, an answering version keeps its traffic, and the node recovers', (t) => {
  const count = Number(process.env['TEST_HISTORIES'] ?? 80)
  const broken = Array.from({ length: count }, (_, i) => seedFor(1) + i).flatMap((seed) => {
    const rule = playIncident(randomIncident(seed))
    return rule === null ? [] : [`OTA_SEED=${seed}: ${rule}`]
  })
  t.alike(broken, [])
})

const inTrial: Incident = {
  handover: 'overlap',
  running: 'unready',
  starting: 'exits',
  logsConnectionErrors: true,
  isBad: false,
  migration: 'none',
  outageAtS: 100,
  outageForS: 200,
  command: 'none',
  commandAtS: 130
}

/** The outage begins just after a migration that the old version cannot work with. */
const afterMigration: Incident = { ...inTrial, migration: 'breaks-old', outageAtS: 3 }

const without =
  (...tags: readonly Event['tag'][]) =>
  (event: Event): Event | null =>
    tags.includes(event.tag) ? null : event

test('a lost command is found', (t) => {
  const crashing = { ...inTrial, running: 'exits' } as const
  for (const [incident, lost] of [
    [{ ...crashing, command: 'apply' }, 'apply'],
    [{ ...afterMigration, starting: 'unready', command: 'apply', commandAtS: 70 }, 'apply'],
    [{ ...inTrial, command: 'abort', commandAtS: 170 }, 'halted'],
    [{ ...inTrial, command: 'rollback', commandAtS: 170 }, 'rollback']
  ] as const) {
    t.is(playIncident(incident), null)
    t.is(playIncident(incident, without(lost)), `ignored the command ${incident.command}`)
  }
})

test('a node that stops an answering version is found', (t) => {
  const row = outgoingRows.find(({ name }) => name === 'answers-until-replaced')!
  t.is(playIncident(inTrial), null)
  Object.assign(row, { action: 'stop' })
  try {
    t.ok(playIncident(inTrial)?.startsWith('took the traffic'))
  } finally {
    Object.assign(row, { action: 'serve' })
  }
})

test('a node that forgets the release command, and so waits for the old version, is found', (t) => {
  const incident = { ...afterMigration, starting: 'unready' } as const
  t.is(playIncident(incident), null)
  const broken = playIncident(incident, (event, sim) => {
    sim.state = { ...sim.state, migration: null }
    return event
  })
  t.ok(broken?.startsWith('serves no working version'))
})
