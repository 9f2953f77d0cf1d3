/** A store recovers from its own errors, and uses what it has before it asks peers. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import test, { type TestContext } from 'brittle'
import Corestore from 'corestore'
import { verifyTree } from '../../../../lib/core/artifact/scan.ts'
import { diskError } from '../../../../lib/host/system/system-errors.ts'
import { disk } from '../../../support/core/artifact/trees.ts'
import { baseOf, publish, release, spec } from '../../../support/net/feed/releases.ts'
import { link, openStore, type TestStore } from '../../../support/net/feed/stores.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { until } from '../../../support/wait.ts'
import { codeOf } from '../../../support/error-code.ts'

function logged({ log }: TestStore, name: string): number {
  return log.filter(({ event }) => event === name).length
}

/** Makes the storage of all stores fail to load a core while `error` returns a message. */
async function breakStorage(t: TestContext, error: () => string | null): Promise<void> {
  const sample = new Corestore(await t.tmp())
  await sample.ready()
  const storage = Object.getPrototypeOf(sample.storage) as {
    resumeCore: (key: unknown) => Promise<unknown>
  }
  await sample.close()
  const { resumeCore } = storage
  storage.resumeCore = async function (key) {
    const message = error()
    if (message !== null) throw new Error(message)
    return await resumeCore.call(this, key)
  }
  t.teardown(() => void (storage.resumeCore = resumeCore))
}

test('a failing store is reopened, and recreated only if that does not help', async (t) => {
  const root = await t.tmp()
  const built = await release(root, spec(1, 10_000))
  let error: (() => string | null) | null = null
  await breakStorage(t, () => error?.() ?? null)
  const cases = [
    { message: 'odd state', until: 'store-opened-anew', code: null, resets: 0 },
    { message: 'odd record', until: 'store-reset', code: null, resets: 1 },
    { message: 'Too many open files', until: 'never', code: 'INTERNAL', resets: 0 },
    // The disk was full at an earlier write, and has room now.
    { message: 'Batch was not applied', until: 'store-opened-anew', code: null, resets: 0 },
    { message: 'No space left', until: 'never', code: 'NO_SPACE', resets: 0 }
  ]
  for (const { message, until: event, code, resets } of cases) {
    const node = await openStore(t, `${root}/${message}`, { cache: true })
    error = () => (logged(node, event) === 0 ? message : null)
    t.is(await codeOf(publish(node, built)), code, message)
    t.is(logged(node, 'store-reset'), resets)
    error = null
    await publish(node, built)
    t.ok(await node.store.hasWhole(built.artifact.tree))
  }
})

async function removeExceptMountPoint(path: string): Promise<void> {
  if (!path.endsWith('/cores')) return await disk.remove(path)
  throw diskError('remove', path, Object.assign(new Error('busy'), { code: 'EBUSY', errno: -16 }))
}

test('a damaged cache is recreated also if its folder is a mount point', async (t) => {
  const root = await t.tmp()
  const built = await release(root, spec(1, 10_000))
  await (await openStore(t, `${root}/node`, { cache: true })).store.close()
  writeFileSync(`${root}/node/cores/db/CURRENT`, 'damaged')
  const node = await openStore(t, `${root}/node`, {
    cache: true,
    disk: { ...disk, remove: removeExceptMountPoint }
  })
  t.is(logged(node, 'store-reset'), 1)
  await publish(node, built)
  t.ok(await node.store.hasWhole(built.artifact.tree))
})

test('a cache that cannot be opened starts anyway, and opens once it can', async (t) => {
  const root = await t.tmp()
  const built = await release(root, spec(1, 10_000))
  const publisher = await openStore(t, `${root}/publisher`)
  await publish(publisher, built)
  mkdirSync(`${root}/node`)
  writeFileSync(`${root}/node/feeds`, 'not a folder')
  await t.exception(openStore(t, `${root}/node`, { cache: true }))
  const node = await openStore(t, `${root}/node`, { cache: true, opensLate: true })
  link(t, publisher, node)
  await node.store.openFeeds([])
  t.ok(node.store.openError)
  t.alike(node.store.feeds(), [])
  t.is(await codeOf(node.store.hasWhole(built.artifact.tree)), node.store.openError?.code)
  rmSync(`${root}/node/feeds`)
  await node.store.fetchCore(built.artifact.tree)
  t.is(node.store.openError, null, 'and it uses the connection that it already had')
})

test('a core that failed to open breaks neither the connection nor later requests', async (t) => {
  const root = await t.tmp()
  const built = await release(root, spec(1, 10_000))
  const first = await openStore(t, `${root}/publisher`)
  await publish(first, built)
  await first.store.close()
  const publisher = await openStore(t, `${root}/publisher`)
  const node = await openStore(t, `${root}/node`)
  const fetch = async (signal: AbortSignal): Promise<string | null> =>
    await codeOf(node.store.fetchCore(built.artifact.tree, { signal }))
  const abort = new AbortController()
  let isBroken = false
  await breakStorage(t, () => (isBroken ? 'odd state' : null))
  const waiting = new Promise<void>((resolve) => {
    void codeOf(
      node.store.fetchCore(built.artifact.tree, {
        signal: abort.signal,
        onProgress: () => resolve()
      })
    )
  })
  await waiting
  isBroken = true
  const connection = link(t, publisher, node)
  await until(() => logged(publisher, 'store-error') > 0)
  isBroken = false
  abort.abort()
  t.is(await fetch(new AbortController().signal), null)
  t.ok(connection.isOpen())
})

test('an aborted download throws the abort reason, also while the store closes', async (t) => {
  const root = await t.tmp()
  const { artifact } = await release(root, spec(1, 10_000))
  const { store } = await openStore(t, `${root}/node`)
  const abort = new AbortController()
  const { signal } = abort
  const download = (): Promise<string | null>[] => [
    codeOf(store.fetchCore(artifact.tree, { signal })),
    codeOf(store.fetchTree(artifact, { into: `${root}/tree`, signal }))
  ]
  const pending = download()
  abort.abort(new Error('no longer needed'))
  await store.close()
  const results = await Promise.all([...pending, ...download()])
  t.alike([...new Set(results)], ['Error: no longer needed'])
})

test('a tree is built without waiting if its blocks or its files are here', async (t) => {
  const root = await t.tmp()
  const a = await release(root, spec(1, 60_000))
  const b = await release(root, spec(2, 60_000), [a])
  const c = await release(root, spec(3, 60_000), [b])
  const cases = [
    { route: 'chunks', base: a, trees: [c], patches: [] },
    { route: 'patch', base: b, trees: [], patches: [c] },
    { route: 'chain', base: a, trees: [], patches: [b, c] },
    { route: 'copy', base: c, trees: [], patches: [] }
  ]
  for (const { route, base, trees, patches } of cases) {
    // The clock stands still, so a wait for a peer would never end.
    const node = await openStore(t, `${root}/${route}`, { clock: new DrivenClock() })
    for (const { pack } of trees) await node.store.buildTreeCore(pack)
    for (const built of patches) await node.store.buildPatchCore(built.patches!)
    const into = `${root}/op-${route}/tree`
    await node.store.fetchTree(c.artifact, { into, bases: [baseOf(base)], others: [b.artifact] })
    await verifyTree(disk, into, c.artifact)
    t.is(node.log.find(({ event }) => event === 'fetched')?.facts?.['route'], route)
  }
})
