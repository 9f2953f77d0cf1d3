/** A smaller version of `npm run suite -- swarm` for the regular suite. */
import test from 'brittle'
import { peersInMax, peersOutMax } from '../../../lib/core/base/limits.ts'
import { isConnected, range, ProcessSwarm } from '../swarm/process-swarm.ts'

/** More than one node can dial, so that the peer limit applies. */
const nodes = peersOutMax + 4

test(
  'node processes connect and all receive a release and a brake',
  { timeout: 900_000 },
  async (t) => {
    const swarm = await ProcessSwarm.start(nodes)
    t.teardown(() => swarm.close())
    const release = range(await swarm.spread('release', 0, 300_000))
    const brake = range(await swarm.spread('brake', nodes - 1, 300_000))
    t.comment(`release: last after ${release[2]} ms; brake: last after ${brake[2]} ms`)
    const snapshots = await swarm.snapshot()
    t.is(snapshots.length, nodes)
    t.ok(isConnected(snapshots), 'the graph is connected')
    for (const { peers } of snapshots) {
      const outbound = peers.filter((peer) => peer.outbound).length
      if (outbound > peersOutMax || peers.length - outbound > peersInMax) t.fail('too many peers')
    }
    t.is(
      snapshots.reduce((sum, { rejects }) => sum + rejects, 0),
      0,
      'no rejects among honest nodes'
    )
    t.ok(
      snapshots.every(({ rssBytes }) => rssBytes < 200e6),
      'each node uses under 200 MB'
    )
  }
)
