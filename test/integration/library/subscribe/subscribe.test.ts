/** Tests subscribe() against a publisher on loopback. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import createTestnet from '@hyperswarm/testnet'
import Corestore from 'corestore'
import Hyperswarm, { type Connection } from 'hyperswarm'
import { alloc, fromText } from '../../../../lib/core/base/bytes.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { realRandom } from '../../../../lib/host/system/random.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'
import { keyPairFromSeed } from '../../../../lib/core/trust/keys.ts'
import { subscribe } from '../../../../lib/index.ts'
import { makeArtifact } from '../../../support/core/statements.ts'
import {
  subscribeTo,
  nextEvent,
  socketTimeout,
  platform
} from '../../../support/library/subscription-helpers.ts'
import { immediatePolicy, LoopbackPublisher } from '../../../support/library/loopback-publisher.ts'
import { longBakePolicy } from '../../../support/library/updater-helpers.ts'
import { codeOf } from '../../../support/error-code.ts'

const abortError = String(AbortSignal.abort().reason)

/** Creates a swarm owned by the embedding app. */
function appSwarm(dht: unknown): Hyperswarm {
  const keyPair = keyPairFromSeed(realRandom().fill(alloc(32)))
  const swarm = new Hyperswarm({
    dht: dht as object,
    keyPair: { publicKey: keyPair.key, secretKey: keyPair.secret },
    maxPeers: 64,
    maxClientConnections: 64,
    backoffs: [1_000, 5_000, 15_000, 60_000]
  })
  // Hyperswarm leaves connection errors to its owner, and closing one end resets the other.
  swarm.on('connection', (connection: Connection) => connection.on('error', noop))
  return swarm
}

test(
  'a subscriber learns of a release, gets its turn and downloads it',
  socketTimeout,
  async (t) => {
    const publisher = await LoopbackPublisher.create(t)
    const first = await publisher.release(1, { 'index.html': 'one', 'a.txt': '{}' })
    const subscription = subscribeTo(t, publisher)
    const events = subscription[Symbol.asyncIterator]()

    const admitted = await nextEvent(events, 'release')
    t.is(admitted.release.id, first.name)
    t.is(admitted.release.label, '1.0.1')
    t.is(admitted.release.bytes, 5)
    const turn = await nextEvent(events, 'turn')
    t.is(turn.release.id, first.name)
    t.ok(turn.first, 'a first install bypasses the plan')

    const folder = publisher.folder('one')
    await subscription.fetch(first.name, folder)
    const fetched = await nextEvent(events, 'fetched')
    t.is(fetched.folder, folder)
    t.is(readFileSync(join(folder, 'index.html'), 'utf8'), 'one')
    t.alike(
      subscription.releases().map(({ id }) => id),
      [first.name]
    )
  }
)

test('aborting the running release halts it and requests a rollback', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const first = await publisher.release(1, { 'index.html': 'one' }, { policy: immediatePolicy })
  const second = await publisher.release(2, { 'index.html': 'two' }, { policy: longBakePolicy })
  // Gossip delivers releases in any order, so download both before checking the order of events.
  const earlier = subscribeTo(t, publisher, { running: first.name })
  while (earlier.releases().length < 2) await earlier.once('release')
  await earlier.close()
  const subscription = subscribeTo(t, publisher, { running: first.name })
  const events = subscription[Symbol.asyncIterator]()
  t.is((await nextEvent(events, 'release')).release.id, first.name, 'older releases come first')
  const turn = await nextEvent(events, 'turn')
  t.is(turn.release.id, second.name)
  t.absent(turn.first, 'the first one runs')
  subscription.running(second.name)

  await publisher.abort(second.id)
  const halted = await nextEvent(events, 'halted')
  t.is(halted.release.id, second.name)
  t.absent(halted.undo, 'the halt comes first')
  t.ok((await nextEvent(events, 'halted')).undo, 'then the rollback request')
  t.is(await codeOf(subscription.fetch(second.name, publisher.folder('two'))), 'HALTED')
  t.absent(existsSync(publisher.folder('two')), 'nothing was written')
})

test('a caller-supplied corestore is used and left open', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const first = await publisher.release(1, { 'index.html': 'one' })
  const store = new Corestore(publisher.folder('own-store'))
  const subscription = subscribeTo(t, publisher, { store })
  t.teardown(() => store.close(), { order: 1 })
  await nextEvent(subscription[Symbol.asyncIterator](), 'turn')
  await subscription.fetch(first.name, publisher.folder('one'))
  t.absent(existsSync(publisher.folder('follower/store/cores')), 'no second store was made')
  await subscription.close()
  const named: object = { name: 'of the app' }
  const core = store.get(named)
  await core.ready()
  t.ok(core.writable, 'the app can still use it')
})

test('a caller-supplied swarm is shared and left open', socketTimeout, async (t) => {
  const testnet = await createTestnet(4)
  t.teardown(() => testnet.destroy(), { order: 9 })
  const publisher = await LoopbackPublisher.create(t, testnet.bootstrap)
  const first = await publisher.release(1, { 'index.html': 'one' })
  const [swarm, other] = [appSwarm(testnet.createNode()), appSwarm(testnet.createNode())]
  t.teardown(() => Promise.all([swarm.destroy(), other.destroy()]), { order: 1 })
  const chat = { server: true, client: true }
  const topic = hash([fromText('a chat of the app')])
  const connected = new Promise<Connection>((resolve) => swarm.on('connection', resolve))
  await other.join(topic, chat).refresh()
  await swarm.join(topic, chat).refresh()
  const connection = await connected
  const subscription = subscribeTo(t, publisher, { swarm })
  await nextEvent(subscription[Symbol.asyncIterator](), 'turn')
  await subscription.fetch(first.name, publisher.folder('one'))
  t.is(readFileSync(publisher.folder('one/index.html'), 'utf8'), 'one')
  await subscription.close()
  t.absent(connection.destroyed, "the app's connection stays open")
})

test(
  'fetch rejects another platform, a malformed id and an unknown release',
  socketTimeout,
  async (t) => {
    const publisher = await LoopbackPublisher.create(t)
    const other = await publisher.publish(1, [makeArtifact(1, 'darwin-arm64')])
    const subscription = subscribeTo(t, publisher)
    const { release } = await nextEvent(subscription[Symbol.asyncIterator](), 'release')
    t.is(release.bytes, null)
    t.is(await codeOf(subscription.fetch(other.name, publisher.folder('x'))), 'NOT_ELIGIBLE')
    t.is(await codeOf(subscription.fetch('zz', publisher.folder('x'))), 'USAGE')
    const unknownId = publisher.join.slice(0, 52)
    t.is(await codeOf(subscription.fetch(unknownId, publisher.folder('x'))), 'THRESHOLD_NOT_MET')
  }
)

test('abort ends the subscription, its iterator and a pending fetch', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const unseeded = await publisher.publish(1, [makeArtifact(1, platform)])
  const controller = new AbortController()
  const subscription = subscribeTo(t, publisher, { signal: controller.signal })
  const events = subscription[Symbol.asyncIterator]()
  await nextEvent(events, 'release')
  // Fetches into one folder take turns, so they meet the store at every stage of closing.
  const fetching = Array.from({ length: 100 }, () =>
    codeOf(subscription.fetch(unseeded.name, publisher.folder('x')))
  )
  controller.abort()
  t.alike([...new Set(await Promise.all(fetching))], [abortError])
  t.absent(existsSync(publisher.folder('x')))
  let last = await events.next()
  while (last.done !== true) last = await events.next()
  t.pass('the iteration ended')
  await subscription.close()
  t.is(await codeOf(subscription.fetch(unseeded.name, publisher.folder('x'))), 'USAGE', 'closed')
})

test('close aborts a fetch into a folder that already holds it', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const { name } = await publisher.release(1, { 'index.html': 'one' })
  const subscription = subscribeTo(t, publisher)
  await nextEvent(subscription[Symbol.asyncIterator](), 'release')
  const folder = publisher.folder('one')
  await subscription.fetch(name, folder)
  const fetching = codeOf(subscription.fetch(name, folder))
  await subscription.close()
  t.is(await fetching, abortError)
  t.is(readFileSync(join(folder, 'index.html'), 'utf8'), 'one')
})

test('a startup error rejects both ready() and the iterator', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  await t.exception(
    () => subscribe({ network: 'zz', folder: publisher.folder('x') }),
    /not a join string/
  )
  const subscription = subscribeTo(t, publisher, { peers: ['nonsense'] })
  t.is(await codeOf(subscription.ready()), 'USAGE')
  t.is(await codeOf(subscription[Symbol.asyncIterator]().next() as Promise<unknown>), 'USAGE')
})
