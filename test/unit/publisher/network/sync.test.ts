import test from 'brittle'
import { noop } from '../../../../lib/core/base/noop.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { syncStatements } from '../../../../lib/publisher/network/sync.ts'

type Arguments = Parameters<typeof syncStatements>

test('a sync survives going offline for another command of the home', async (t) => {
  const keepAlive = setInterval(noop, 1_000)
  t.teardown(() => clearInterval(keepAlive))
  const peer: { canHavePeers: true; gossip: object | null } = {
    canHavePeers: true,
    gossip: { peers: () => [] }
  }
  let nowMs = 0
  const progress = (): void => {
    peer.gossip = null
    nowMs += 1
  }
  const operation = { out: { progress }, signal: new AbortController().signal, timeoutMs: 2 }
  const isSynced = await syncStatements(
    operation as unknown as Arguments[0],
    { clock: { ...realClock(), steadyMs: () => nowMs } } as unknown as Arguments[1],
    { peer, authority: { trustState: { trust: null } } } as unknown as Arguments[2]
  )
  t.is(isSynced, false)
})
