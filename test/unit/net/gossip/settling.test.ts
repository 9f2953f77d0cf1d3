import test from 'brittle'
import { hasSettled } from '../../../../lib/net/gossip/sync-metrics.ts'

test('inbound peers settle a node only in an open network, and only if it has no others', (t) => {
  const inbound = { counted: false, acceptsEvidence: true }
  const rounds = ['a', 'b'].map((peer) => ({ peer, startedMs: 1, doneMs: 2, counted: false }))
  const query = { sinceSteadyMs: 0, nowMs: 3, isOpen: true }
  t.ok(hasSettled([inbound, inbound], rounds, query))
  t.absent(hasSettled([inbound, inbound], rounds, { ...query, isOpen: false }))
  t.absent(hasSettled([inbound, inbound, { counted: true, acceptsEvidence: true }], rounds, query))
})
