import test from 'brittle'
import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import { Replication, trackAuthority } from '../../../../lib/net/replica/replication.ts'
import { SimClock } from '../../../../lib/publisher/sim/tick-scheduler.ts'
import { FakeStore } from '../../../support/daemon/fake-store.ts'
import { brake, forged } from '../../../support/core/role-evidence.ts'
import { nodeOf } from '../../../support/core/authority.ts'
import {
  foundNetwork,
  idOf,
  idOfStatement,
  makeRelease,
  signRelease,
  testNowMs,
  wire
} from '../../../support/core/statements.ts'

test('feed blocks deliver statements and evidence, and invalid ones are refused', async (t) => {
  const network = foundNetwork()
  const { authority } = await nodeOf(network)
  const pool = new Pool(authority.trustState)
  trackAuthority(pool, authority)
  const store = new FakeStore()
  const delivered: string[] = []
  const replication = new Replication(
    { clock: new SimClock(testNowMs), authority, pool, store, gossip: null },
    { onChange: noop, onFeedStatement: (_, id) => delivered.push(toHex(id)) }
  )
  await replication.ready()
  t.alike(store.feeds, authority.trustState.trust!.body.feeds)

  const receive = async (bytes: Bytes) => await store.blockListener!(idOf(1), 0, bytes)
  const statement = signRelease(network.id, makeRelease(network.id, {}))
  const release = idOfStatement(statement)
  const evidence = brake({ network: network.id, release, by: 1, atMs: testNowMs })
  t.ok(await receive(wire(statement)))
  for (const bad of [forged(evidence), Uint8Array.of(9), Uint8Array.of()])
    t.absent(await receive(bad))
  t.ok(await receive(evidence.wire))
  t.ok(await receive(evidence.wire), 'a duplicate is not junk')
  t.ok(pool.brakes(toHex(release), testNowMs).acts)
  t.alike(delivered, [toHex(release)])

  await replication.close()
  t.is(store.blockListener, null)
})
