// An app with the library of 0.34.0 and one with this version share a connection.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import test from 'brittle'
import type Corestore from 'corestore'
import type { subscribe } from '../../../lib/index.ts'
import { LoopbackPublisher } from '../../support/library/loopback-publisher.ts'
import { AppConnection, PeerApp } from '../../support/library/peer-app.ts'
import { exchangeRelease } from '../../support/library/swarm-history.ts'
import { waitFor } from '../../support/wait.ts'
import { released, lastRelease } from './builds.ts'

test('old and new apps exchange releases on a shared swarm', { timeout: 540_000 }, async (t) => {
  const { root } = await released(lastRelease)
  const entry = pathToFileURL(join(root, 'dist/lib/index.js')).href
  const library = (await import(entry)) as { subscribe: typeof subscribe }
  // The app that has upgraded Upswell has kept its own Corestore.
  const Store = createRequire(entry)('corestore') as typeof Corestore
  const publisher = await LoopbackPublisher.create(t)
  const old = new PeerApp(publisher, 'old', {
    sharesStore: true,
    Store,
    subscribe: library.subscribe
  })
  const current = new PeerApp(publisher, 'new', { sharesStore: true, Store })
  t.teardown(() => Promise.all([old.close(), current.close()]), { order: 0 })
  let seq = 0
  const exchange = async (connection: AppConnection, what: string): Promise<void> => {
    await exchangeRelease(publisher, ++seq, old, current)
    await exchangeRelease(publisher, ++seq, current, old)
    connection.chat()
    await waitFor('the chat', () => connection.hasDeliveredAll)
    t.is(connection.damage, null, what)
  }

  await current.subscribe()
  const first = await new AppConnection([old, current], true).open()
  first.chat()
  await waitFor('the rejection', () => first.hasDeliveredAll && !current.subscription!.peers()[0])
  await old.subscribe()
  await exchange(first, 'the old app subscribes after connecting')

  await old.unsubscribe()
  await old.subscribe()
  await exchange(first, 'the old app subscribes again')

  // The old end does not answer a second channel.
  await current.unsubscribe()
  await current.subscribe()
  first.chat()
  await waitFor('the chat', () => first.hasDeliveredAll)
  t.is(first.damage, null, 'the new app subscribes again')
  await first.cut()
  await exchange(await new AppConnection([current, old], false).open(), 'after a new connection')
})
