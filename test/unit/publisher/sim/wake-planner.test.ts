// `long/sim-determinism.test.ts` compares whole runs with runs that evaluate every node.
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { HOUR } from '../../../../lib/core/base/units.ts'
import { createSimulation, quickStandard } from '../../../support/publisher/simulation.ts'

test('a node that was idle does not report its shadow run again', (t) => {
  const reporters: string[] = []
  createSimulation({
    seed: 3,
    nodes: 100,
    policy: quickStandard(100),
    limitMs: 2 * HOUR,
    onSaid({ body, stage, signer }) {
      if (body.tag === 'outcome' && stage === 0) reporters.push(toHex(signer))
    }
  }).run()
  t.ok(reporters.length >= 5, 'shadow runs were reported')
  t.is(reporters.length, new Set(reporters).size)
})
