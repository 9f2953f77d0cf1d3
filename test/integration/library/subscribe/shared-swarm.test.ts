/** An app shares its swarm and its store. `TEST_HISTORIES` and `--seed` play more histories. */
import test, { type TestContext } from 'brittle'
import type { Connection } from 'hyperswarm'
import type { EventEmitter } from 'node:events'
import { KIB, MIB } from '../../../../lib/core/base/units.ts'
import { noise } from '../../../support/core/artifact/trees.ts'
import { codeOf } from '../../../support/error-code.ts'
import { LoopbackPublisher } from '../../../support/library/loopback-publisher.ts'
import { AppConnection, PeerApp } from '../../../support/library/peer-app.ts'
import { socketTimeout } from '../../../support/library/subscription-helpers.ts'
import { exchangeRelease, playSharedSwarm } from '../../../support/library/swarm-history.ts'
import { until } from '../../../support/wait.ts'

const firstSeed = Number(process.env['TEST_SEED'] ?? 1)
const histories = Number(process.env['TEST_HISTORIES'] ?? 2)

for (let seed = firstSeed; seed < firstSeed + histories; seed++) {
  test(`apps open, close, connect and disconnect, seed ${seed}`, socketTimeout, async (t) => {
    t.pass(`${await playSharedSwarm(t, seed)} pairs exchanged a release`)
  })
}

function openApp(t: TestContext, publisher: LoopbackPublisher, name: string, more = {}): PeerApp {
  const app = new PeerApp(publisher, name, { sharesStore: true, more })
  t.teardown(() => app.close(), { order: 0 })
  return app
}

test('a seeder answers an app that connected before it subscribed', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const { name } = await publisher.release(1, { 'index.html': 'one' })
  const app = openApp(t, publisher, 'app')
  app.swarm.on('connection', (connection: Connection) => app.store.replicate(connection))
  const connection = await app.dialPublisher()
  const handshakeBytes = connection.rawBytesRead
  await until(() => connection.rawBytesRead > handshakeBytes)
  const subscription = await app.subscribe()
  await until(() => subscription.releases().length > 0)
  await subscription.fetch(name, `${app.folder}/one`)
  t.absent(connection.destroyed)
})

test('subscriptions leave no listener on a connection', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const [a, b] = [openApp(t, publisher, 'a'), openApp(t, publisher, 'b')]
  const { ends } = await new AppConnection([a, b], false).open()
  const stream: EventEmitter = ends[0].stream
  const listeners = (): number[] =>
    ['data', 'error', 'close'].map((one) => stream.listenerCount(one))
  const before = listeners()
  await Promise.all([a.subscribe(), b.subscribe()])
  await exchangeRelease(publisher, 1, a, b)
  await a.unsubscribe()
  t.alike(listeners(), before)
})

test('a second subscription takes over the swarm from the first', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const [a, b] = [openApp(t, publisher, 'a'), openApp(t, publisher, 'b')]
  const second = openApp(t, publisher, 'second', { swarm: b.swarm })
  const connection = await new AppConnection([a, b], false).open()
  for (const app of [a, b, second]) await app.subscribe()
  await b.unsubscribe()
  await exchangeRelease(publisher, 1, a, second)
  t.is(connection.damage, null)
})

for (const sharesStore of [true, false]) {
  const store = sharesStore ? 'a shared store' : 'its own store'
  test(
    `closing during a download from ${store} leaves the connection`,
    socketTimeout,
    async (t) => {
      const publisher = await LoopbackPublisher.create(t)
      const [a, b] = ['a', 'b'].map((name) => new PeerApp(publisher, name, { sharesStore }))
      t.teardown(() => Promise.all([a!.close(), b!.close()]), { order: 0 })
      const { name } = await publisher.release(1, { data: noise(2 * MIB, 1) })
      const connection = await new AppConnection([a!, b!], false, () => 20).open()
      const fetch = async (app: PeerApp): Promise<void> => {
        const subscription = await app.subscribe()
        await until(() => subscription.releases().length > 0)
        await subscription.fetch(name, `${app.folder}/files`)
      }
      const visit = await a!.dialPublisher()
      await fetch(a!)
      visit.destroy()
      const { stream } = connection.ends[1]
      const interrupted = codeOf(fetch(b!))
      await until(() => stream.rawBytesRead > 64 * KIB, 1)
      await Promise.all([a!.unsubscribe(), b!.unsubscribe()])
      t.is(await interrupted, String(AbortSignal.abort().reason), 'the download was under way')
      await a!.subscribe()
      await fetch(b!)
      connection.chat()
      await until(() => connection.hasDeliveredAll)
      t.is(connection.damage, null)
    }
  )
}
