import { CoreHasher } from '../artifact/corekey.ts'
import { equal, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { bundleBlockBytes } from '../base/limits.ts'
import type { Disk } from '../base/ports.ts'
import { findJail, type Jail } from '../host/jail/jail.ts'
import { hashBundle, openSource, type OpenSource } from '../host/source/build.ts'
import type { CoreRef, Source } from '../records/authority/release.ts'
import type { Desk } from './desk.ts'
import { bundlePath } from './source.ts'

/** The jail of this machine; `CANNOT_BUILD` where none can be made: nothing is built outside. */
export async function needJail(): Promise<Jail> {
  const found = await findJail()
  if (found.tag === 'jail') return found.jail
  throw new OtaError('CANNOT_BUILD', `this machine makes no jail: ${found.why}`, {
    hint: 'a source is opened and built in a jail only: Linux with bubblewrap or user namespaces'
  })
}

/**
 * Opens a bundle in `folder` (its own, removed by the caller) and says what a release would say of
 * it. Errors of `openSource`: what no builder could build is refused here.
 */
export async function packSource(
  desk: Desk,
  {
    bundle,
    folder,
    jail
  }: { readonly bundle: string; readonly folder: string; readonly jail: Jail }
): Promise<{ readonly source: Source; readonly opened: OpenSource }> {
  const opened = await openSource({ disk: desk.disk, jail, folder }, bundle, null)
  const core = await bundleCore(desk.disk, bundle)
  return { source: { core, ...opened.facts }, opened }
}

/** The bundle of a source, where this home has it and it is still the same. */
export async function knownBundle(desk: Desk, source: Source): Promise<string | null> {
  const path = bundlePath(desk, source)
  if ((await desk.disk.stat(path)) === null) return null
  return equal(await hashBundle(desk.disk, path), source.bundleHash) ? path : null
}

/** The core of a bundle in place of a pack: what `Store.buildTreeCore` takes. */
export async function sourceCore(
  desk: Desk,
  source: Source
): Promise<{ readonly core: CoreRef; blocks(): AsyncIterable<Bytes> } | null> {
  const bundle = await knownBundle(desk, source)
  if (bundle === null) return null
  return { core: source.core, blocks: () => blocksOf(desk.disk, bundle) }
}

async function bundleCore(disk: Disk, bundle: string): Promise<CoreRef> {
  const hasher = new CoreHasher()
  for await (const block of blocksOf(disk, bundle)) hasher.push(block)
  return hasher.core()
}

async function* blocksOf(disk: Disk, bundle: string): AsyncGenerator<Bytes> {
  const size = (await disk.stat(bundle))?.size ?? 0
  for (let at = 0; at < size; at += bundleBlockBytes) {
    yield await disk.readAt(bundle, at, Math.min(bundleBlockBytes, size - at))
  }
}
