/** How long a core stays open for the peers that download it. */
/* oxlint-disable no-underscore-dangle -- the libraries' own names */
import test from 'brittle'
import Corestore from 'corestore'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { keyPairFromSeed } from '../../../../lib/core/trust/keys.ts'
import { closeStore, CoreManager } from '../../../../lib/net/feed/core-manager.ts'
import { link } from '../../../support/net/feed/stores.ts'
import { until } from '../../../support/wait.ts'

/** Corestore closes an idle core in the fourth cycle of a timer. */
interface IdleCores {
  readonly _gcing: Set<object>
  _gcCycle(): void
}

test('an idle core stays open for a peer that comes before it is closed', async (t) => {
  const root = await t.tmp()
  const [seeder, node] = [new Corestore(`${root}/seeder`), new Corestore(`${root}/node`)]
  for (const store of [seeder, node]) t.teardown(() => closeStore(store), { order: 2 })
  const manager = new CoreManager(seeder)
  const pair = keyPairFromSeed(new Uint8Array(32))
  const keyPair = { publicKey: Buffer.from(pair.key), secretKey: Buffer.from(pair.secret) }
  const session = manager.store.get({ keyPair })
  await session.append(Buffer.from('block'))
  const { key, core } = session
  const idleCores = seeder.cores as unknown as IdleCores
  const replicator = core.replicator as unknown as { _attached: Set<object>; idle(): boolean }
  const connection = link(t, { store: seeder }, { store: node })
  await until(() => replicator._attached.size === 1 && replicator.idle())
  await session.close()
  t.ok(idleCores._gcing.has(core), 'the core is about to be closed')

  const download = node.get({ key })
  await until(() => core.replicator.peers.length === 1)
  for (let cycle = 0; cycle < 4; cycle++) idleCores._gcCycle()
  t.is(core.replicator.destroyed, false)
  await until(() => download.peers.length === 1)
  t.is(seeder.cores.get(toHex(core.discoveryKey)), core)
  t.is(String(await download.get(0)), 'block')

  await connection.cut()
  await until(() => idleCores._gcing.has(core))
  t.pass('it is closed once the peer has left')
})
