// A node that missed a completed release returns during the rollout of the next.
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import type { SelfFacts } from '../../../../lib/core/rollout/state/input.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'

const file = { plan: 'small', prefetch: '1s', shadow: { policy: 'off' } }
const { policy } = readPolicyFile(file, { nodes: 5 })

for (const self of [{}, { hold: true }, { level: 'stage' }] satisfies Partial<SelfFacts>[]) {
  test(`a download is not replaced while it runs: ${JSON.stringify(self)}`, (t) => {
    const fleet = new SimulatedFleet({ nodes: 5 })
    const first = fleet.release(1, policy)
    fleet.installed(first)
    const second = fleet.release(2, policy)
    fleet.run(6 * HOUR)
    t.is(fleet.running(second), 5)
    const third = fleet.release(3, policy)
    const node = fleet.nodes[0]!
    Object.assign(node, { running: first, previous: null, ownUpgrade: null, self })
    const unstable: string[] = []
    for (let minute = 0; minute < 90; minute++) {
      const input = fleet.inputOf(node)
      // Nothing is staged during a download.
      const wanted = [null, second, third].flatMap((staged) => {
        const { act } = fleet.decide({ ...input, node: { ...input.node, staged } })
        return act.tag === 'fetch' ? [toHex(act.release)] : []
      })
      if (new Set(wanted).size > 1) unstable.push(`minute ${minute}`)
      fleet.run(MINUTE)
    }
    t.alike(unstable, [])
  })
}
