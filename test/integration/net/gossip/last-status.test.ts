/** A server that stops in good order. Every socket is on loopback. */
import test from 'brittle'
import { makeNetwork, makeNode, nowMs, pairOf } from '../../../support/net/test-network.ts'
import { makeReport } from '../../../support/publisher/dashboard/samples.ts'
import { waitFor } from '../../../support/wait.ts'

test('a server leaves only when its peers have its last status', async (t) => {
  const network = makeNetwork()
  const [knows, pair] = [[network.first], pairOf('web')]
  const hubs = [await makeNode(t, network, { knows }), await makeNode(t, network, { knows })]
  const peers = hubs.map(({ gossip }) => gossip.address()!)
  const { gossip } = await makeNode(t, network, { knows, peers })
  gossip.status.report({ pair, read: makeReport, systemMs: () => nowMs })
  const heard = () => hubs.map((hub) => hub.gossip.status.table.reportOf(pair.key)?.hasStopped)
  await waitFor('the first status', () => heard().every((hasStopped) => hasStopped === false))
  await gossip.status.leave()
  t.alike(heard(), [true, true])
})
