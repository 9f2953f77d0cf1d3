/** Downloads interrupted by an abort or a full disk. */
import test, { type TestContext } from 'brittle'
import { verifyTree } from '../../../../lib/core/artifact/scan.ts'
import { fromText, toText } from '../../../../lib/core/base/bytes.ts'
import type { Disk } from '../../../../lib/core/base/ports.ts'
import { KIB, MIB, SECOND } from '../../../../lib/core/base/units.ts'
import type { DownloadProgress } from '../../../../lib/net/feed/download/progress.ts'
import { disk, noise } from '../../../support/core/artifact/trees.ts'
import { baseOf, publish, release, spec } from '../../../support/net/feed/releases.ts'
import { link, openStore, signer, type TestStore } from '../../../support/net/feed/stores.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { until } from '../../../support/wait.ts'
import { codeOf } from '../../../support/error-code.ts'

/** A disk that calls `before` with the number of the call, from 1 on. */
function countingDisk(before: (call: number) => void): Disk {
  let calls = 0
  return new Proxy(disk, {
    get(target, name: keyof Disk) {
      if (!(name in target)) return undefined
      const method = target[name] as (...args: unknown[]) => unknown
      return (...args: unknown[]) => {
        calls += 1
        before(calls)
        return method.apply(target, args)
      }
    }
  })
}

async function publisherOf(t: TestContext, root: string): Promise<TestStore> {
  return await openStore(t, `${root}/p`)
}

test('an aborted fetch leaves no files, and a retry succeeds', async (t) => {
  const root = await t.tmp()
  const publisher = await publisherOf(t, root)
  const a = await release(root, spec(1, 60_000))
  const b = await release(root, spec(2, 60_000), [a])
  const c = await release(root, spec(3, 60_000), [b])
  for (const built of [b, c]) await publish(publisher, built)
  const trees = {
    chain: { bases: [baseOf(a)], others: [b.artifact] },
    patch: { bases: [baseOf(b)] },
    chunks: {}
  }
  for (const [route, sources] of Object.entries(trees)) {
    let abort = new AbortController()
    let at = Infinity
    let calls = 0
    const watched = countingDisk((call) => {
      calls = call
      if (call === at) abort.abort(new Error('broken off'))
    })
    const node = await openStore(t, `${root}/${route}`, { disk: watched })
    const connection = link(t, publisher, node)
    const into = `${root}/op-${route}/tree`
    for (let i = 1; i <= 12; i += 1) {
      abort = new AbortController()
      const before = calls
      at = before + i * i
      const options = { into, ...sources, signal: abort.signal }
      const code = await codeOf(node.store.fetchTree(c.artifact, options))
      if (code === null) {
        await disk.remove(into)
        break
      }
      t.is(code, 'Error: broken off', `${route}, call ${i * i}`)
      t.alike(await disk.list(`${root}/op-${route}`), [])
    }
    at = Infinity
    await node.store.fetchTree(c.artifact, { into, ...sources })
    await verifyTree(disk, into, c.artifact)
    t.ok(connection.isOpen())
    t.alike(await disk.list(`${root}/op-${route}`), ['tree'])
  }
})

test('a full disk fails a fetch up front, and a retry works once space is freed', async (t) => {
  const root = await t.tmp()
  const publisher = await publisherOf(t, root)
  const built = await release(root, { app: noise(MIB, 5) })
  await publish(publisher, built)
  let free = MIB
  const small = { ...disk, freeBytes: async () => free }
  const node = await openStore(t, `${root}/n`, { disk: small })
  const connection = link(t, publisher, node)
  const options = { into: `${root}/into` }
  const before = connection.bytes.value
  t.is(await codeOf(node.store.fetchTree(built.artifact, options)), 'NO_SPACE')
  t.ok(connection.bytes.value - before < KIB, 'nothing was requested')
  free = 1_000 * MIB
  await node.store.fetchTree(built.artifact, options)
  await verifyTree(disk, options.into, built.artifact)
})

test('a full disk aborts a fetch before the store is damaged', async (t) => {
  const root = await t.tmp()
  const publisher = await publisherOf(t, root)
  const built = await release(root, { app: noise(4 * MIB, 5) })
  await publish(publisher, built)
  let free = 1_000 * MIB
  const clock = new DrivenClock()
  const small = { ...disk, freeBytes: async () => free }
  const node = await openStore(t, `${root}/n`, { disk: small, clock, stallMs: 600 * SECOND })
  const cappedLink = link(t, publisher, node, { bytesMax: MIB })
  const seen: DownloadProgress[] = []
  const options = {
    into: `${root}/into`,
    onProgress: (p: DownloadProgress): unknown => seen.push(p)
  }
  const first = codeOf(node.store.fetchTree(built.artifact, options))
  await until(() => cappedLink.isFull() && (seen.at(-1)?.blocks ?? 0) >= 8)
  free = MIB
  for (let i = 0; i < 10; i += 1) await clock.advance(250)
  t.is(await first, 'NO_SPACE')
  t.is(await disk.stat(options.into), null)
  await cappedLink.cut()
  free = 1_000 * MIB
  link(t, publisher, node)
  seen.length = 0
  await clock.advanceUntilSettled(node.store.fetchTree(built.artifact, options))
  t.ok(seen[0]!.blocks >= 8, 'stored blocks are reused')
  await verifyTree(disk, options.into, built.artifact)
})

test('feeds are still read after a full disk made the store reopen', async (t) => {
  const root = await t.tmp()
  const writer = await openStore(t, `${root}/w`)
  const own = await writer.store.ownFeed(signer(1))
  await own.append(fromText('one'))
  let free = 1_000 * MIB
  const clock = new DrivenClock()
  const small = { ...disk, freeBytes: async () => free }
  const node = await openStore(t, `${root}/n`, { disk: small, clock, cache: true })
  const texts: string[] = []
  node.store.onBlock((_feed, index, bytes) => {
    texts.push(`${index} ${toText(bytes)}`)
    return true
  })
  await node.store.openFeeds([own.key])
  const connection = link(t, writer, node)
  await until(() => texts.length === 1)
  free = MIB
  await clock.advance(30 * SECOND)
  t.ok(node.log.some(({ event }) => event === 'NO_SPACE'))
  free = 1_000 * MIB
  await clock.advance(30 * SECOND)
  const hasReopened = (): boolean => node.log.some(({ event }) => event === 'store-opened-anew')
  while (!hasReopened()) await clock.advance(10)
  await own.append(fromText('two'))
  await until(() => texts.length === 3)
  t.alike(texts, ['0 one', '0 one', '1 two'], 'from the first on, as after a start')
  t.ok(connection.isOpen())
})
