// Checks disk and memory use over fifty consecutive releases in a real store.
import test from 'brittle'
import { lstat, readdir, rename } from 'node:fs/promises'
import { join } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { CoreHasher } from '../../../lib/core/artifact/core-hasher.ts'
import { treeDigest, encodeManifest } from '../../../lib/core/artifact/manifest.ts'
import { packTree } from '../../../lib/core/artifact/pack.ts'
import { encodePatchIndex, routeBlockBytes } from '../../../lib/core/artifact/patch/core-index.ts'
import { makePatch } from '../../../lib/core/artifact/patch/make-patch.ts'
import { verifyTree } from '../../../lib/core/artifact/scan.ts'
import { equal, type Bytes } from '../../../lib/core/base/bytes.ts'
import { MIB } from '../../../lib/core/base/units.ts'
import type { CoreRef } from '../../../lib/core/records/authority/release.ts'
import { artifactOf, disk, noise, prose, writeTree } from '../../support/core/artifact/trees.ts'
import { publish, type Release } from '../../support/net/feed/releases.ts'
import { link, openStore, type TestStore } from '../../support/net/feed/stores.ts'

const releases = 50
const packedBytes = 0.75 * MIB
/** Allowed storage overhead beyond the cores. */
const overheadBytes = 10 * MIB
/** Releases before the memory baseline is taken. */
const warmupReleases = 10

setFlagsFromString('--expose-gc')
// --expose-gc defines this global.
const collect = runInNewContext('gc') as () => void

/** Incompressible data, so a core is as large as its tree. Each version changes a few bytes. */
function program(version: number): Bytes {
  const bytes = noise(packedBytes, 99)
  for (let v = 1; v <= version; v += 1) {
    for (let at = (v * 7_919) % 60_000; at < bytes.length; at += 60_000) bytes[at] = v
  }
  return bytes
}

/** Builds a release whose patch core holds only a patch from the previous release. */
async function buildRelease(
  root: string,
  version: number,
  previous: Release | null
): Promise<Release> {
  const files = { app: { exec: program(version) }, 'lib/same.js': prose(40_000, 3) }
  const folder = await writeTree(`${root}/from-${version}`, { ...files, version: `${version}` })
  const pack = await packTree(disk, folder, 'linux-x64')
  const artifact = artifactOf(pack)
  const manifest = previous?.pack.manifest
  if (previous === null || manifest === undefined) return { folder, pack, patches: null, artifact }
  const from = { folder: previous.folder, manifest }
  const patch = await makePatch(disk, from, { folder, manifest: pack.manifest })
  if (patch === null) throw new Error('a patch could not be made')
  const place = { startBlock: 1, bytes: patch.bytes.byteLength, lgwin: patch.lgwin }
  const base = treeDigest(encodeManifest(manifest))
  const chunkBytes = pack.core.bytes
  const blocks = [encodePatchIndex([{ kind: 'patch', from: base, chunkBytes, place }])]
  for (let at = 0; at < patch.bytes.byteLength; at += routeBlockBytes) {
    blocks.push(patch.bytes.subarray(at, at + routeBlockBytes))
  }
  const hasher = new CoreHasher()
  for (const block of blocks) hasher.push(block)
  const patches = { core: hasher.core(), blocks: () => each(blocks) }
  return { folder, pack, patches, artifact: { ...artifact, patch: patches.core } }
}

async function* each(blocks: readonly Bytes[]): AsyncGenerator<Bytes> {
  yield* await Promise.resolve(blocks)
}

/** Allocated bytes on disk, excluding RocksDB log files. */
async function diskUsage(folder: string): Promise<number> {
  let bytes = 0
  for (const name of await readdir(folder, { recursive: true })) {
    if (/(^|\/)LOG(\.old\.\d+)?$/.test(name)) continue
    try {
      bytes += (await lstat(join(folder, name))).blocks * 512
    } catch (error) {
      // RocksDB may delete files during the scan.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    }
  }
  return bytes
}

function residentBytes(): number {
  for (let i = 0; i < 3; i += 1) collect()
  return process.memoryUsage().rss
}

async function dropCores(
  { store }: TestStore,
  old: Release,
  kept: readonly Release[]
): Promise<void> {
  const retained = kept.flatMap(coresOf)
  for (const ref of coresOf(old)) {
    if (!retained.some(({ key }) => equal(key, ref.key))) await store.drop(ref)
  }
}

function coresOf({ artifact }: Release): readonly CoreRef[] {
  return [artifact.tree, artifact.patch].filter((ref) => ref !== null)
}

const mb = (bytes: number): string => `${(bytes / 1e6).toFixed(1)} MB`

test('disk and memory use stay bounded over fifty releases', { timeout: 400_000 }, async (t) => {
  const root = await t.tmp()
  const publisher = await openStore(t, `${root}/p`)
  const node = await openStore(t, `${root}/n`)
  link(t, publisher, node)
  const versions: { readonly release: Release; readonly folder: string }[] = []
  const published: Release[] = []
  const sizes: number[] = []
  let warmBytes = 0
  for (let version = 1; version <= releases; version += 1) {
    const release = await buildRelease(root, version, published.at(-1) ?? null)
    await publish(publisher, release)
    published.push(release)
    if (published.length > 3) {
      const [oldest] = published.splice(0, 1)
      await dropCores(publisher, oldest!, published)
      await disk.remove(oldest!.folder)
    }
    const running = versions.at(-1)
    const into = `${root}/op/tree`
    const bases =
      running === undefined
        ? []
        : [{ folder: running.folder, treeDigest: running.release.artifact.treeDigest }]
    await node.store.fetchTree(release.artifact, { into, bases })
    const folder = `${root}/version-${version}`
    await rename(into, folder)
    await node.store.rebuild(release.artifact, folder)
    versions.push({ release, folder })
    // Keep the current and previous versions, as a node does.
    if (versions.length > 2) {
      const [oldest] = versions.splice(0, 1)
      await dropCores(
        node,
        oldest!.release,
        versions.map((kept) => kept.release)
      )
      await disk.remove(oldest!.folder)
    }
    sizes.push(await diskUsage(`${root}/n`))
    if (version === warmupReleases) warmBytes = residentBytes()
  }
  const endBytes = residentBytes()
  const last = versions.at(-1)!
  await verifyTree(disk, last.folder, last.release.artifact)
  const routes = node.log.filter(({ event }) => event === 'fetched')
  t.is(routes.filter(({ facts }) => facts?.['route'] === 'patch').length, releases - 1)

  const stored = coresOf(last.release).reduce((sum, { bytes }) => sum + bytes, 0)
  const peak = Math.max(...sizes)
  const late = Math.max(...sizes.slice(warmupReleases))
  t.comment(`a release stores ${mb(stored)}, all of them ${mb(stored * releases)}`)
  t.comment(`node store: peak ${mb(peak)}, final ${mb(sizes.at(-1)!)}`)
  const tens = sizes.filter((_, i) => i % 10 === 9).map(mb)
  t.comment(`every ten releases: ${tens.join(', ')}`)
  t.comment(
    `resident, both stores: ${mb(warmBytes)} after ${warmupReleases}, ${mb(endBytes)} at the end`
  )
  // Current, previous and candidate, doubled because space is reclaimed one release late.
  t.ok(
    late <= 2 * 3 * stored + overheadBytes,
    `${mb(late)} of at most ${mb(6 * stored + overheadBytes)}`
  )
  const early = Math.max(...sizes.slice(warmupReleases, releases / 2))
  t.ok(Math.max(...sizes.slice(releases / 2)) <= early + 2 * stored, 'disk use is flat')
  t.ok(endBytes - warmBytes < 60 * MIB, `memory grew by ${mb(endBytes - warmBytes)}`)
})
