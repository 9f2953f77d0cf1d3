/** Obtaining a release tree by download, by local build or from another home on the host. */
import test, { type TestContext } from 'brittle'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { chmod, rm, symlink, writeFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { copyTree } from '../../../../lib/core/artifact/copy-tree.ts'
import { packTree } from '../../../../lib/core/artifact/pack.ts'
import { verifyTree } from '../../../../lib/core/artifact/scan.ts'
import { equal, fromText, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { OtaError, type Facts } from '../../../../lib/core/base/errors.ts'
import type { DownloadProgress } from '../../../../lib/net/feed/download/progress.ts'
import type { FetchTreeOptions } from '../../../../lib/net/feed/static-cores.ts'
import type { Event } from '../../../../lib/core/cutover/events.ts'
import { reasonCode, quarantineKind } from '../../../../lib/core/cutover/failure-reasons.ts'
import { Home } from '../../../../lib/host/deploy/home/home.ts'
import { ReleaseFetcher } from '../../../../lib/daemon/node/release-fetcher.ts'
import type { Artifact, CoreRef } from '../../../../lib/core/records/authority/release.ts'
import type { KnownRelease } from '../../../../lib/core/trust/state/known-statement.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { artifactOf, disk, writeTree } from '../../../support/core/artifact/trees.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { codeOf as refusalOf } from '../../../support/error-code.ts'

const id = (n: number): Bytes => new Uint8Array(32).fill(n)
const name = (n: number): string => toZ32(id(n))
const core = (n: number): CoreRef => ({ key: id(n), blocks: 4, bytes: 1_000 })

/** The artifact of release `n`; release 9 has the tree of release 1 again. */
function artifact(n: number): Artifact {
  const tree = n === 9 ? 1 : n
  const sizes = { entries: 1, bytes: 10, tree: core(tree), patch: core(100 + n) }
  return { component: '', platform: 'linux-x64', treeDigest: id(50 + tree), ...sizes }
}

interface SetupOptions {
  readonly progress?: readonly DownloadProgress[]
  readonly error?: Error
  /** The first download ends only when it is aborted. */
  readonly stalls?: boolean
  /** The first download finds no source, and one appears afterwards. */
  readonly isLate?: boolean
  /** Enables building: the error to throw, or null for a matching build. */
  readonly built?: Error | null
  readonly sourceError?: Error
  readonly homes?: readonly string[]
  /** Overrides the artifact of release 2. */
  readonly artifact?: Artifact
}

async function openFetcher(t: TestContext, setup: SetupOptions = {}) {
  const home = new Home(disk, await t.tmp())
  await home.prepare()
  const clock = new DrivenClock()
  const fetches: FetchTreeOptions[] = []
  const dropped: Bytes[] = []
  const cores: Bytes[] = []
  const rebuilt: Bytes[] = []
  const published: { event: string; facts: Facts }[] = []
  const events: Event[] = []
  const all = new Map([1, 2, 3, 9].map((n) => [name(n), artifact(n)]))
  if (setup.artifact !== undefined) all.set(name(2), setup.artifact)
  const fetcher = new ReleaseFetcher({
    clock,
    disk,
    log: () => undefined,
    store: {
      fetchTree: async (_artifact, options) => {
        fetches.push(options)
        t.alike(await disk.list(`${home.path}/tmp`), ['app'], 'no partial tree remains')
        for (const sample of setup.progress ?? []) options.onProgress?.(sample)
        if (setup.error !== undefined) throw setup.error
        if (setup.isLate === true && fetches.length === 1) throw new OtaError('NO_PEERS', 'nobody')
        if (setup.stalls !== true || fetches.length > 1) return
        if (options.signal?.aborted === false) await once(options.signal, 'abort')
        options.signal?.throwIfAborted()
      },
      fetchCore: async (ref) => {
        await Promise.resolve()
        if (setup.sourceError !== undefined) throw setup.sourceError
        cores.push(ref.key)
      },
      plainBlocks: async function* () {
        yield* await Promise.resolve([fromText('bundle')])
      },
      waitForHolder: () => Promise.resolve(),
      rebuild: async ({ tree }) => {
        rebuilt.push(tree.key)
        return 'rebuilt'
      },
      drop: async (ref) => void dropped.push(await Promise.resolve(ref.key))
    },
    builder:
      setup.built === undefined
        ? null
        : {
            check: () => Promise.resolve(),
            build: async ({ folder }) => {
              await disk.makeFolder(folder)
              await disk.create(`${folder}/bundle`, fromText('bundle'), 0o600)
              if (setup.built) throw setup.built
            }
          },
    deployer: { home },
    homes: setup.homes ?? [],
    emit: (event) => void events.push(event),
    publish: (event, facts) => void published.push({ event, facts }),
    isFetching: (op) => op === 5,
    find: (text) => {
      const found = all.get(text)
      const n = [...all.keys()].indexOf(text) + 1
      // Only these fields of the release are read.
      const source = setup.built === undefined ? null : { core: core(200 + n), commit: 'c0ffee' }
      const policy = { time: { downloadMs: 60_000 } }
      const known = { id: id(n), body: { source, policy } } as unknown as KnownRelease
      return found === undefined ? null : { known, artifact: found }
    },
    knownArtifacts: () => [...all.values()],
    checkRelease: () => ({ tag: 'confirmed' })
  })
  fetcher.open()
  t.teardown(async () => await fetcher.close())
  return { fetcher, home, clock, fetches, dropped, cores, published, events, rebuilt }
}

async function firstEvent(events: readonly Event[]): Promise<Event> {
  for (;;) {
    const [event] = events
    if (event !== undefined) return event
    await sleep(5)
  }
}

test('installed versions are patch bases, and crash leftovers are removed', async (t) => {
  const { fetcher, home, fetches, events } = await openFetcher(t)
  await disk.makeFolder(home.tree(name(1)))
  await disk.makeFolder(home.tree(name(77)))
  await disk.makeFolder(home.work(5))
  await disk.create(`${home.work(5)}/half`, fromText('half'), 0o600)
  fetcher.fetch(5, name(2))
  t.is((await firstEvent(events)).tag, 'fetched')
  const [options] = fetches
  t.is(options?.into, home.work(5))
  t.alike(
    options?.bases?.map(({ folder }) => folder),
    [home.tree(name(1))]
  )
  t.ok(equal(options?.bases?.[0]?.treeDigest ?? id(0), artifact(1).treeDigest))
  t.alike(options?.reuse, [home.tree(name(77))], 'unknown versions still provide chunks')
  t.is(options?.others?.length, 4)
})

test('a fetch cancels the download of an abandoned operation', async (t) => {
  const { fetcher, fetches, events } = await openFetcher(t, { stalls: true })
  fetcher.fetch(5, name(2))
  while (fetches.length === 0) await sleep(5)
  fetcher.fetch(6, name(3))
  t.alike(await firstEvent(events), { tag: 'fetched', op: 6 })
  t.ok(fetches[0]?.signal?.aborted)
})

test('a source that appears is used before the next retry, if it is still needed', async (t) => {
  for (const [op, tags] of [
    [5, ['no-source', 'fetched']],
    [6, ['no-source']]
  ] as const) {
    const { fetcher, events, fetches } = await openFetcher(t, { isLate: true })
    fetcher.fetch(op, name(2))
    while (events.length < tags.length) await sleep(5)
    t.alike(
      events.map(({ tag }) => tag),
      [...tags]
    )
    t.is(fetches.length, tags.length)
  }
})

test('progress is reported once a second and on completion', async (t) => {
  const sample: DownloadProgress = {
    route: 'patch',
    blocks: 0,
    blocksNeeded: 3,
    bytes: 0,
    bytesNeeded: 900,
    rate: 300,
    peers: 2,
    msLeft: 3_000
  }
  const progress = [0, 1, 2, 3].map((blocks) => ({ ...sample, blocks }))
  const { fetcher, published, events } = await openFetcher(t, { progress })
  fetcher.fetch(5, name(2))
  await firstEvent(events)
  t.alike(
    published.map(({ event, facts }) => [event, facts['blocks']]),
    [
      ['progress', 0],
      ['progress', 3]
    ]
  )
  t.is(published[0]?.facts['release'], name(2))
})

test('cores are dropped with their release unless a kept release shares them', async (t) => {
  const { fetcher, dropped } = await openFetcher(t)
  fetcher.drop([name(1), name(2)], [name(9)])
  while (dropped.length < 3) await sleep(5)
  t.alike(
    dropped.map(([first]) => first),
    [101, 2, 102]
  )
})

test('each core is rebuilt once, although no peer has asked for it', async (t) => {
  const { fetcher, rebuilt } = await openFetcher(t)
  for (const n of [1, 2, 2]) fetcher.seed(name(n))
  while (rebuilt.length < 2) await sleep(5)
  await fetcher.close()
  t.alike(rebuilt, [id(1), id(2)])
})

test('S52 a node that builds fetches only the source', async (t) => {
  const { fetcher, home, fetches, cores, events, dropped } = await openFetcher(t, { built: null })
  fetcher.fetch(5, name(2))
  t.alike((await firstEvent(events)).tag, 'fetched')
  t.is(fetches.length, 0, 'the built tree is not fetched')
  t.alike(
    cores.map(([first]) => first),
    [202]
  )
  t.alike(await disk.list(`${home.path}/tmp/5`), [], 'nothing of the build is left')
  fetcher.drop([name(2)], [])
  while (dropped.length < 3) await sleep(5)
  t.is(dropped[2]?.[0], 202, 'the source is removed with its release')
})

test('S52 the built tree is fetched if building or fetching the source fails', async (t) => {
  const cannot = new OtaError('CANNOT_BUILD', 'this machine makes no jail')
  const gone = new OtaError('NO_PEERS', 'nobody has it')
  for (const setup of [{ built: cannot }, { built: null, sourceError: gone }]) {
    const { fetcher, fetches, events } = await openFetcher(t, setup)
    fetcher.fetch(5, name(2))
    t.is((await firstEvent(events)).tag, 'fetched')
    t.is(fetches.length, 1)
  }
})

test('S52 S43 S53 a mismatching build fails and raises an alarm', async (t) => {
  const facts = { have: 'aa', need: 'bb' }
  for (const code of ['BUILD_MISMATCH', 'HASH_MISMATCH', 'DEPENDENCY_DRIFT'] as const) {
    const { fetcher, fetches, events, published } = await openFetcher(t, {
      built: new OtaError(code, 'another tree', { facts })
    })
    fetcher.fetch(5, name(2))
    t.alike(await firstEvent(events), { tag: 'failed', op: 5, reason: 'unreproducible' })
    t.is(fetches.length, 0, 'no fallback download')
    const { event, facts: alarm } = published[0]!
    t.alike([event, alarm['code'], alarm['have'], alarm['need']], ['alarm', code, 'aa', 'bb'])
  }
  t.is(quarantineKind('unreproducible'), 'own')
  t.is(reasonCode('unreproducible'), 'BUILD_MISMATCH')
})

const spec = { 'main.js': 'one();\n'.repeat(50), 'lib/a.js': 'a', run: { exec: '#!/bin/sh\n' } }

/** Replaces `main.js` with whatever `create` makes. */
async function replace(folder: string, create: (path: string) => unknown): Promise<void> {
  await rm(`${folder}/main.js`)
  await create(`${folder}/main.js`)
}

test('nodes on one host fetch a release once, and check it at each use', async (t) => {
  const shared = await t.tmp()
  const from = `${shared}/versions/${name(2)}`
  const signed = artifactOf(await packTree(disk, await writeTree(from, spec)))
  const take = async () =>
    await openFetcher(t, { homes: [`${shared}/gone`, shared], artifact: signed })
  for (let node = 0; node < 3; node++) {
    const { fetcher, home, fetches, events } = await take()
    fetcher.fetch(5, name(2))
    t.is((await firstEvent(events)).tag, 'fetched')
    t.is(fetches.length, 0, 'nothing was downloaded')
    await verifyTree(disk, home.work(5), signed)
  }
  await writeFile(`${from}/lib/a.js`, 'b')
  const { fetcher, fetches, events } = await take()
  fetcher.fetch(5, name(2))
  t.is((await firstEvent(events)).tag, 'fetched')
  t.is(fetches.length, 1, 'a modified copy falls back to a download')
})

test('a tree in another home is refused unless it matches the signed one', async (t) => {
  const top = await t.tmp()
  const good = await packTree(disk, await writeTree(`${top}/good`, spec))
  const signed = artifactOf(good)
  const others: Readonly<Record<string, (folder: string) => unknown>> = {
    'other bytes': (folder) => writeFile(`${folder}/main.js`, 'two();\n'.repeat(50)),
    'too large': (folder) => writeFile(`${folder}/main.js`, new Uint8Array(2 ** 20)),
    'one file more': (folder) => writeFile(`${folder}/more.js`, ''),
    'no longer a program': (folder) => chmod(`${folder}/run`, 0o644),
    'a link': (folder) => replace(folder, (path) => symlink('/etc/passwd', path)),
    'a pipe': (folder) => replace(folder, (path) => execFileSync('mkfifo', [path]))
  }
  let n = 0
  for (const [label, corrupt] of Object.entries(others)) {
    const folder = await writeTree(`${top}/${++n}`, spec)
    await corrupt(folder)
    const into = `${top}/into-${n}`
    t.ok(await refusalOf(copyTree(disk, folder, { artifact: signed, into })), label)
    t.alike(await disk.list(into), [], 'no files remain')
  }
  // A file that becomes a FIFO between stat and read must not block the copy.
  const folder = await writeTree(`${top}/late`, spec)
  const was = await disk.stat(`${folder}/main.js`)
  await replace(folder, (path) => execFileSync('mkfifo', [path]))
  const stat = async (path: string) => (path.endsWith('/main.js') ? was : await disk.stat(path))
  const copied = copyTree({ ...disk, stat }, folder, { artifact: signed, into: `${top}/late-into` })
  t.ok(await refusalOf(copied))
})
