/** Validates source bundles and exposes them as hypercore blocks. */
import { CoreHasher } from '../../core/artifact/core-hasher.ts'
import { equal, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { bundleBlockBytes } from '../../core/base/limits.ts'
import type { Disk } from '../../core/base/ports.ts'
import { findJail, type Jail } from '../../host/sandbox/jail/jail.ts'
import { hashBundle, openSource, type VerifiedSource } from '../../host/builder/build.ts'
import type { CoreRef, Source } from '../../core/records/authority/release.ts'
import type { PublisherContext } from '../context.ts'
import { bundlePath } from '../home/source-cache.ts'

/** Throws `CANNOT_BUILD` if no sandbox is available. Builds never run without one. */
export async function requireJail(): Promise<Jail> {
  const found = await findJail()
  if (found.tag === 'jail') return found.jail
  throw new OtaError('CANNOT_BUILD', `no sandbox is available: ${found.why}`, {
    hint: 'source builds need a sandbox: Linux with bubblewrap or user namespaces'
  })
}

/**
 * Opens a bundle in `folder`, which the caller removes, and returns its source record. Throws like
 * `openSource`, so unbuildable sources fail early.
 */
export async function packSource(
  publisher: PublisherContext,
  workspace: { readonly bundle: string; readonly folder: string; readonly jail: Jail }
): Promise<{ readonly source: Source; readonly opened: VerifiedSource }> {
  const { bundle, folder, jail } = workspace
  const opened = await openSource({ disk: publisher.disk, jail, folder }, bundle, null)
  const hasher = new CoreHasher()
  for await (const block of blocksOf(publisher.disk, bundle)) hasher.push(block)
  return { source: { core: hasher.core(), ...opened.facts }, opened }
}

/** Returns the cached bundle's path if its hash still matches. */
export async function cachedBundle(
  publisher: PublisherContext,
  source: Source
): Promise<string | null> {
  const path = bundlePath(publisher, source)
  if ((await publisher.disk.stat(path)) === null) return null
  return equal(await hashBundle(publisher.disk, path), source.bundleHash) ? path : null
}

/** Returns the cached bundle as input for `ReleaseStore.buildTreeCore`. */
export async function sourceCore(
  publisher: PublisherContext,
  source: Source
): Promise<{ readonly core: CoreRef; blocks(): AsyncIterable<Bytes> } | null> {
  const bundle = await cachedBundle(publisher, source)
  if (bundle === null) return null
  return { core: source.core, blocks: () => blocksOf(publisher.disk, bundle) }
}

async function* blocksOf(disk: Disk, bundle: string): AsyncGenerator<Bytes> {
  const size = (await disk.stat(bundle))?.size ?? 0
  for (let at = 0; at < size; at += bundleBlockBytes) {
    yield await disk.readAt(bundle, at, Math.min(bundleBlockBytes, size - at))
  }
}
