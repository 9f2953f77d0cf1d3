/** What a shared label means, and what a review compares with, as a fleet's rollouts go on. */
import test from 'brittle'
import { toHex, type Bytes } from '../../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../../../lib/core/base/units.ts'
import { narrowToCurrent } from '../../../../../lib/core/rollout/outcome/in-service.ts'
import { compilePlan } from '../../../../../lib/core/rollout/plan/presets.ts'
import { standingReleases } from '../../../../../lib/publisher/review/earlier-releases.ts'
import { SimulatedFleet } from '../../../../support/core/rollout/simulated-fleet.ts'
import { makeArtifact } from '../../../../support/core/statements.ts'

test('the live release is meant, or else the one in service', (t) => {
  const bad = new Set<string>()
  const fleet = new SimulatedFleet({
    nodes: 3,
    behaves: (_, hex) => (bad.has(hex) ? 'crash' : 'good')
  })
  const publish = (seq: number): Bytes =>
    fleet.release(seq, compilePlan('auto', { nodes: 3 }), { artifacts: [makeArtifact(seq)] })
  const meant = (...labelled: number[]): number[] => {
    const releases = fleet.trustState.releases.filter(({ body }) => labelled.includes(body.seq))
    return narrowToCurrent(fleet, releases)
      .map(({ body }) => body.seq)
      .toSorted((a, b) => a - b)
  }
  const standing = (): number[] => standingReleases(fleet, 'stable').map(({ body }) => body.seq)
  fleet.installed(publish(1))
  fleet.run(MINUTE)
  publish(2)
  fleet.run(2 * HOUR)
  t.alike([meant(1, 2), standing()], [[2], [2]], 'in service')
  publish(3)
  fleet.run(2 * MINUTE)
  bad.add(toHex(publish(4)))
  fleet.run(MINUTE)
  t.alike([meant(2, 3, 4), standing()], [[3], [2, 3, 4]], 'live, not queued')
  t.alike(meant(1, 2), [2], 'in service, while another label is live')
  fleet.run(4 * HOUR)
  t.alike([meant(3, 4), standing()], [[4], [3]], 'halted')
  t.alike(meant(1, 2), [1, 2], 'neither')
})
