// Missing reports can hold a rollout but never halt it. Up to 1 % silence is tolerated.
import test from 'brittle'
import { toHex } from '../../../../../lib/core/base/bytes.ts'
import { Pool } from '../../../../../lib/core/evidence/pool.ts'
import { compilePlan } from '../../../../../lib/core/rollout/plan/presets.ts'
import {
  blockingLg,
  evaluateGate,
  thresholds
} from '../../../../../lib/core/rollout/gate/evaluate.ts'
import { SeededRandom } from '../../../../../lib/publisher/sim/random.ts'
import { createSimNetwork } from '../../../../../lib/publisher/sim/network.ts'

test('S62 silence is compared with the baseline, and 1 % is discounted', (t) => {
  const network = createSimNetwork(new SeededRandom(3), compilePlan('standard', { nodes: 20_000 }))
  const pool = new Pool(network.trustState, { verify: () => true })
  const hex = toHex(network.release)
  const rollout = pool.rollout(hex)!
  const { hold, halt } = thresholds(rollout)
  const isHeld = (n: number, canaries: number, baseline: number) => {
    const silence = () => ({ canaries, baseline })
    const aggregate = { ...pool.aggregate(hex), n, baselineEnrolled: 3 * n, silence }
    t.ok(evaluateGate(aggregate, rollout).haltLg < halt, 'the rollout never halts')
    return blockingLg(aggregate, rollout, 0) >= hold
  }
  t.absent(isHeld(200, 2, 0), 'two of the first two hundred')
  t.absent(isHeld(3_400, 34, 0), 'one in a hundred of a whole rollout')
  t.ok(isHeld(3_400, 136, 0), 'one in twenty-five of it')
  t.ok(isHeld(200, 14, 0), 'fourteen of the first two hundred')
  t.absent(isHeld(3_400, 340, 1_020), 'baseline are equally silent')
})
