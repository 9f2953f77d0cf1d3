import test from 'brittle'
import type { PeerSession } from '../../../../lib/publisher/network/peer-session.ts'
import { recentNodes } from '../../../../lib/publisher/release/sync-fleet.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'
import { makeRow } from '../../../support/publisher/dashboard/samples.ts'

test('the review knows the counted nodes after patches have ended the connections', (t) => {
  const { trustState, pool } = new SimulatedFleet({ nodes: 1 })
  const pace = { requestsPerHour: 3_600, awaits: null }
  const session = {
    publisher: { clock: new DrivenClock() },
    authority: { trustState },
    peer: { gossip: null, pool, census: () => 0 },
    countedNodes: [makeRow('web', { pace, ageMs: 0 }), makeRow('staging', { channel: 'beta' })]
  }
  const rows = recentNodes(session as unknown as PeerSession, 'stable')
  t.alike(
    rows.map((row) => [row.name, row.pace]),
    [['web', pace]]
  )
})
