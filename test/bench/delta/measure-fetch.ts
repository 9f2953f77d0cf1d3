import { join } from 'node:path'
import { packTree, type Pack } from '../../../lib/core/artifact/pack.ts'
import { chunkDownloadBytes } from '../../../lib/core/artifact/patch/chunk-download.ts'
import { packPatches, type PatchPack } from '../../../lib/core/artifact/patch/pack-patches.ts'
import type { Facts } from '../../../lib/core/base/errors.ts'
import type { Clock } from '../../../lib/core/base/ports.ts'
import { ReleaseStore } from '../../../lib/net/feed/release-store.ts'
import { realClock } from '../../../lib/host/system/clock.ts'
import { realRandom } from '../../../lib/host/system/random.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import type { Artifact } from '../../../lib/core/records/authority/release.ts'
import { link } from './metered-link.ts'
import { removeTree } from '../../support/remove-tree.ts'

/** Total traffic of one fetch, including handshake, proofs and headers. */
export interface Fetched {
  /** The download route used. */
  readonly route: string
  readonly down: number
  readonly up: number
}

/** Sizes of a published release and the traffic needed to fetch it. */
export interface Published {
  readonly treeBytes: number
  readonly headBytes: number
  readonly patchBytes: number | null
  /** Tree core bytes, including the head, needed by a node on the old release. */
  readonly chunkBytes: number | null
  readonly solidBytes: number | null
  /** An update from the old release. */
  readonly update: Fetched
  /** The same, with the patch core withheld. */
  readonly chunks: Fetched
  /** A first install; null without a solid stream. */
  readonly first: Fetched | null
}

const platform = 'linux-x64'
/** Allow the largest decoder window. */
const lgwinMax = 27

export async function measureFetching(job: {
  readonly old: string
  readonly now: string
  readonly scratch: string
  /** False skips the solid stream (15 minutes for large trees) and the first install. */
  readonly hasSolid: boolean
}): Promise<Published> {
  const disk = realDisk()
  const old = await packTree(disk, job.old, platform)
  const pack = await packTree(disk, job.now, platform)
  const to = { folder: job.now, pack }
  const from = { folder: job.old, manifest: old.manifest }
  const solidMax = job.hasSolid ? {} : { solidMax: 0 }
  const patches = await packPatches(disk, { to, bases: [from], ...solidMax })
  const artifact = artifactOf(pack, patches)
  const publisher = await openStore(join(job.scratch, 'publisher'))
  try {
    await publisher.store.buildTreeCore(pack)
    if (patches !== null) await publisher.store.buildPatchCore(patches)
    const base = { folder: job.old, treeDigest: old.treeDigest }
    const fetch = async (options: Omit<Node, 'scratch'>): Promise<Fetched> =>
      await fetchFrom(publisher.store, { ...options, scratch: job.scratch })
    const [cost] = patches?.costs ?? []
    return {
      treeBytes: pack.core.bytes,
      headBytes: pack.head.byteLength,
      patchBytes: cost?.patchBytes ?? null,
      chunkBytes: cost?.chunkBytes ?? (await chunkDownloadBytes(disk, pack, from)),
      solidBytes: patches?.solidBytes ?? null,
      update: await fetch({ artifact, bases: [base] }),
      chunks: await fetch({ artifact: { ...artifact, patch: null }, bases: [base] }),
      first: job.hasSolid ? await fetch({ artifact, bases: [] }) : null
    }
  } finally {
    await publisher.store.close()
  }
}

function artifactOf(pack: Pack, patches: PatchPack | null): Artifact {
  const { treeDigest, entries, bytes, core } = pack
  const patch = patches?.core ?? null
  return { component: '', platform, treeDigest, entries, bytes, tree: core, patch }
}

interface Node {
  readonly artifact: Artifact
  readonly bases: readonly { readonly folder: string; readonly treeDigest: Uint8Array }[]
  readonly scratch: string
}

/** Fetches into a fresh store connected only to the publisher. */
async function fetchFrom(
  publisher: ReleaseStore,
  { artifact, bases, scratch }: Node
): Promise<Fetched> {
  const folder = join(scratch, 'node')
  const into = join(scratch, 'fetched')
  const node = await openStore(folder)
  const wire = link(publisher, node.store)
  try {
    await node.store.fetchTree(artifact, { into, bases, lgwinMax })
    return { ...wire.bytes, route: node.route() }
  } finally {
    await wire.cut()
    await node.store.close()
    await realDisk().remove(into)
    removeTree(folder)
  }
}

async function openStore(folder: string): Promise<{ store: ReleaseStore; route: () => string }> {
  let route = 'none'
  const log = (event: string, facts?: Facts): void => {
    if (event === 'fetched') route = String(facts?.['route'])
  }
  const store = new ReleaseStore(clock, realRandom(), log, {
    disk: realDisk(),
    folder,
    cache: true
  })
  await store.ready()
  return { store, route: () => route }
}

/** A real clock whose timers keep the process alive. */
const clock: Clock = {
  ...realClock(),
  after: (delayMs, fn) => {
    const timer = setTimeout(fn, delayMs)
    return () => clearTimeout(timer)
  }
}
