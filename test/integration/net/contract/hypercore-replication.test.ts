/** Pins the undocumented hypercore behaviour that fetching and serving static cores rely on. */
import test from 'brittle'
import type Corestore from 'corestore'
import Hypercore from 'hypercore'
import type { HypercorePeer, InnerCore } from 'hypercore'
import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { KIB } from '../../../../lib/core/base/units.ts'
import { CoreHasher } from '../../../../lib/core/artifact/core-hasher.ts'
import { BlockScheduler } from '../../../../lib/net/feed/peers/block-scheduler.ts'
import { ReplicatorAdapter } from '../../../../lib/net/feed/peers/replicator-adapter.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { until } from '../../../support/wait.ts'
import { open, pipe } from './corestores.ts'

const blocks = Array.from({ length: 24 }, (_, i) => Buffer.alloc(4 * KIB, i + 1))

function manifestOf(all: readonly Bytes[]) {
  const hasher = new CoreHasher()
  for (const block of all) hasher.push(block)
  const prologue = { hash: hasher.treeHash(), length: all.length }
  return { version: 1, quorum: 0, signers: [], prologue }
}

async function createFullCore(store: Corestore): Promise<Hypercore> {
  const core = store.get({ manifest: manifestOf(blocks) })
  await core.ready()
  await core.append(blocks, { signature: Buffer.alloc(0) })
  return core
}

async function openInactive(store: Corestore, key: Bytes, streams: readonly object[]) {
  const core = store.session({ active: false }).get({ key })
  await core.ready()
  for (const stream of streams) core.replicate(stream)
  return core
}

test('blocks can be requested and observed outside the hypercore scheduler', async (t) => {
  const root = await t.tmp()
  const stores = await Promise.all(['a', 'b', 'n'].map((name) => open(t, `${root}/${name}`)))
  const [a, b, n] = stores as [Corestore, Corestore, Corestore]
  const { key } = await createFullCore(a)
  await createFullCore(b)
  const core = n.get({ key })
  await core.ready()
  const { replicator } = core.core
  const received = new Map<number, HypercorePeer>()
  const free = new Set<HypercorePeer>()
  const stored: number[] = []
  const requests = new ReplicatorAdapter(replicator, {
    onPeerReady: (peer) => free.add(peer),
    onBlock: (index, block, from) => {
      t.is(block[0], index + 1)
      received.set(index, from)
    },
    onStored: (run) => stored.push(run.start)
  })
  pipe(t, a, n)
  pipe(t, b, n)
  await until(() => core.length === blocks.length && core.peers.length === 2)
  const [first, second] = core.peers
  if (first === undefined || second === undefined) return t.fail('expected two peers')
  await until(() => [first, second].every((peer) => peer.remoteContiguousLength === blocks.length))
  t.is(received.size, 0, 'nothing is requested automatically')
  t.ok(free.has(first) && free.has(second))
  t.ok(requests.request(first, 3, core.length))
  t.is(requests.count(3), 1)
  t.absent(requests.request(second, 3, core.length), 'already requested from another peer')
  t.ok(requests.request(first, 5, core.length))
  t.ok(requests.move(5, second))
  t.is(requests.count(5), 1)
  t.is(first.inflight, 1)
  t.absent(requests.move(9, second), 'no request to move')
  await until(() => received.size === 2)
  t.is(received.get(3), first)
  t.alike(
    stored.toSorted((x, y) => x - y),
    [3, 5]
  )
  const other = await open(t, `${root}/o`)
  const remote = other.get({ key })
  await remote.ready()
  pipe(t, n, other)
  await until(() => remote.peers.length === 1 && remote.length === blocks.length)
  t.ok(requests.request(first, 8, core.length))
  t.ok(requests.duplicate(8, second))
  t.is(requests.count(8), 2)
  await until(() => received.size === 3)
  t.is(requests.count(8), 0, 'one answer is enough')
  t.absent(remote.peers[0]?.remoteBitfield.get(8), 'not advertised yet')
  requests.announce([{ start: 8, length: 1 }])
  await until(() => remote.peers[0]?.remoteBitfield.get(8) === true)
  t.ok(requests.isStored(3))
  t.absent(requests.isStored(4))
  t.absent(requests.request(first, 3, core.length), 'already stored')
  requests.close()
  t.ok(await core.get(7, { timeout: 60_000 }), 'normal downloads still work')
  t.is(received.size, 3)
})

test('peer state is readable and a channel can be closed permanently', async (t) => {
  const root = await t.tmp()
  const [full, client] = await Promise.all([open(t, `${root}/f`), open(t, `${root}/a`)])
  const { key } = await createFullCore(full)
  const core = await openInactive(client, key, [pipe(t, full, client).stream])
  t.ok(await core.get(3, { timeout: 60_000 }))
  const [peer] = core.peers
  if (peer === undefined) return t.fail('expected a peer')
  await until(() => peer.remoteContiguousLength === blocks.length)
  t.is(peer.paused, false)
  t.is(peer.removed, false)
  t.is(peer.inflight, 0)
  t.is(peer.protomux.drained, true)
  t.is(peer.remotePublicKey.byteLength, 32)
  t.is(typeof peer.remoteBitfield.get(0), 'boolean')
  t.is(typeof peer.stream.destroy, 'function')
  core.core.replicator.detachFrom(peer.protomux)
  peer.channel.close()
  t.is(peer.removed, true)
  t.is(core.peers.length, 0)
  await t.exception(core.get(4, { timeout: 300 }), /REQUEST_TIMEOUT/)
})

test('a sparse peer advertises individual blocks', async (t) => {
  const root = await t.tmp()
  const stores = await Promise.all(['f', 's', 'a'].map((name) => open(t, `${root}/${name}`)))
  const [full, sparse, client] = stores as [Corestore, Corestore, Corestore]
  const { key } = await createFullCore(full)
  const some = await openInactive(sparse, key, [pipe(t, full, sparse).stream])
  for (const index of [3, 7]) await some.get(index, { timeout: 60_000 })
  const core = await openInactive(client, key, [pipe(t, sparse, client).stream])
  const range = core.download({ blocks: [3, 5] })
  await until(async () => await core.has(3))
  const [peer] = core.peers
  if (peer === undefined) return t.fail('expected a peer')
  t.is(peer.remoteContiguousLength, 0)
  t.ok(peer.remoteBitfield.get(3))
  t.absent(peer.remoteBitfield.get(5))
  range.destroy()
})

test('an invalid block emits verification-error without dropping the peer', async (t) => {
  const root = await t.tmp()
  const [liar, client] = await Promise.all([open(t, `${root}/l`), open(t, `${root}/a`)])
  const own = await createFullCore(liar)
  const { storage } = own.core as unknown as Tampered
  const read = storage.read.bind(storage)
  storage.read = (...args) => {
    const batch = read(...args)
    const getBlock = batch.getBlock.bind(batch)
    batch.getBlock = async (index) => Buffer.from(await getBlock(index)).fill(0)
    return batch
  }
  const core = await openInactive(client, own.key, [])
  const errors: { readonly block: number | undefined; readonly from: HypercorePeer }[] = []
  core.on('verification-error', (_error, request, _data, from) => {
    errors.push({ block: request?.block?.index, from })
  })
  core.replicate(pipe(t, liar, client).stream)
  const range = core.download({ blocks: [4] })
  await until(() => errors.length > 0)
  range.destroy()
  await t.exception(core.get(4, { timeout: 500 }), /REQUEST_TIMEOUT/)
  t.is(errors[0]?.block, 4)
  t.is(errors[0]?.from, core.peers[0], 'the peer stays connected')
})

interface Tampered {
  readonly storage: { read(...args: unknown[]): { getBlock(index: number): Promise<Bytes> } }
}

test('cores can be watched as they load, and requests can be deferred', async (t) => {
  const root = await t.tmp()
  const [full, client] = await Promise.all([open(t, `${root}/f`), open(t, `${root}/a`)])
  const { key } = await createFullCore(full)
  await full.close()
  const again = await open(t, `${root}/f`)
  const seen: InnerCore[] = []
  const sent: number[] = []
  const requested: (number | null)[] = []
  const cancelled: number[] = []
  const oncancel: HypercorePeer['oncancel'] = ({ request }) => void cancelled.push(request)
  /* oxlint-disable no-underscore-dangle -- hypercore's own names */
  again.watch((inner) => {
    seen.push(inner)
    const { replicator } = inner
    const addPeer = replicator._addPeer.bind(replicator)
    replicator._addPeer = (peer) => {
      const serve = peer.onrequest.bind(peer)
      const onrequest: HypercorePeer['onrequest'] = async (message) => {
        requested.push(message.block?.index ?? null)
        // Never answer block 9; answer the others on a later tick.
        if (message.block?.index !== 9) setImmediate(() => void serve(message))
        return await Promise.resolve()
      }
      Object.assign(peer, { onrequest, oncancel })
      addPeer(peer)
    }
    const noteUpload = replicator._onupload.bind(replicator)
    replicator._onupload = (index, bytes, peer) => {
      sent.push(bytes)
      noteUpload(index, bytes, peer)
    }
  })
  /* oxlint-enable no-underscore-dangle */
  const core = await openInactive(client, key, [pipe(t, again, client).stream])
  t.ok(await core.get(2, { timeout: 60_000 }))
  t.is(seen.length, 1)
  t.alike(sent, [4 * KIB])
  t.ok(requested.includes(2))
  t.ok(seen[0]?.header?.manifest?.prologue !== undefined, 'static')
  await t.exception(core.get(9, { timeout: 400 }), /REQUEST_TIMEOUT/)
  await until(() => cancelled.length === 1)
})

test('stored cores can be listed and opened inactive by discovery key', async (t) => {
  const store = await open(t, await t.tmp())
  const created = await createFullCore(store)
  t.is(created.core.replicator.activeSessions, 1)
  await created.close()
  const found: string[] = []
  for await (const discoveryKey of store.list()) {
    found.push(toHex(discoveryKey))
    const core = store.get({ discoveryKey, active: false })
    await core.ready()
    t.is(core.byteLength, blocks.length * 4 * KIB)
    t.is(core.core.replicator.activeSessions, 0)
    await core.close()
  }
  t.alike(found, [toHex(Hypercore.discoveryKey(created.key))])
})

test("a peer's scattered blocks are seen throughout a long core", async (t) => {
  const root = await t.tmp()
  const stores = await Promise.all(['a', 'b', 'n'].map((name) => open(t, `${root}/${name}`)))
  const [a, b, n] = stores as [Corestore, Corestore, Corestore]
  const many = Array.from({ length: 14_000 }, () => Buffer.alloc(1))
  const full = a.get({ manifest: manifestOf(many) })
  await full.ready()
  await full.append(many, { signature: Buffer.alloc(0) })
  const [partial, core] = [b.get({ key: full.key }), n.get({ key: full.key })]
  pipe(t, a, b)
  const [before, later] = [
    [0, 7, 5_000],
    [9, 4_100, 13_000]
  ]
  for (const index of before) await partial.get(index)

  await core.ready()
  const received: number[] = []
  const scheduler = new BlockScheduler(
    { clock: realClock(), isMigrated: () => false, onBlock: (index) => received.push(index) },
    core
  )
  t.teardown(() => scheduler.close())
  const wanted = [...before, ...later].toSorted((x, y) => x - y)
  scheduler.want(wanted, 1)
  pipe(t, b, n)
  await until(() => received.length === before.length)
  for (const index of later) await partial.get(index)
  await until(() => received.length === wanted.length)
  t.alike(
    received.toSorted((x, y) => x - y),
    wanted
  )
})
