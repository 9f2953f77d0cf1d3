import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { compilePlan, type Preset } from '../../../../lib/core/rollout/plan/presets.ts'
import { MeasuringFleet } from '../../../support/core/rollout/measuring-fleet.ts'

/** The report numbers that the first stage's controls have published after `forMs`. */
function controlReports(preset: Preset, forMs: number) {
  const nodes = 60
  const fleet = new MeasuringFleet({ nodes, latencyMs: SECOND }, compilePlan(preset, { nodes }))
  fleet.run(forMs)
  const hex = toHex(fleet.id)
  const numbers = fleet.pool
    .reporters(hex)
    .filter(({ arm, stage }) => arm === 'baseline' && stage === 1)
    .flatMap(({ reports }) => reports.map(({ result }) => result.age))
  const silent = fleet.pool.aggregate(hex).silence(fleet.nowMs).baseline
  return { numbers: [...new Set(numbers)].toSorted((a, b) => a - b), silent }
}

test('under plan fast, a control leaves out the reports that are replaced within seconds', (t) => {
  t.alike(controlReports('fast', 9 * SECOND), { numbers: [0], silent: 0 })
  t.alike(controlReports('fast', 25 * SECOND), { numbers: [0, 3], silent: 0 })
})

test('under the default plan, a control reports its first checkpoint', (t) => {
  const { numbers } = controlReports('auto', 90 * MINUTE)
  t.alike(numbers.slice(0, 2), [0, 1])
})
