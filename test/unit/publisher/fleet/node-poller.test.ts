import test from 'brittle'
import { NodePoller } from '../../../../lib/publisher/fleet/node-poller.ts'

test('the list is not complete before any node has answered or had the time to', (t) => {
  let nowMs = 0
  const statuses: { ageMs: number }[] = []
  const clock = { steadyMs: () => nowMs, wallMs: () => nowMs }
  const gossip = {
    peers: () => [{ ready: true }],
    names: { list: () => [] },
    status: { poll: () => undefined, table: { list: () => statuses } }
  }
  const peer = { gossip, pool: { members: () => [] }, census: () => 0 }
  const authority = { trustState: { releases: [] } }
  const poller = new NodePoller(clock as never, authority as never, peer as never)
  poller.read()

  nowMs = 3_000
  t.absent(poller.isComplete, 'a peer is connected, but has sent nothing')
  statuses.push({ ageMs: 1_000 })
  t.ok(poller.isComplete, 'the only known node has answered')
  statuses.length = 0
  nowMs = 6_000
  t.ok(poller.isComplete, 'a fleet without nodes')
})
