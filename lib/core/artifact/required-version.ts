/** Finds what nodes older than 0.4.0 would reject in a tree. */
import { MIB } from '../base/units.ts'
import { encodeManifest, type Manifest } from './manifest.ts'
import { rootTarget } from './symlink-rules.ts'

/** The limits of those versions. */
const earlier = { entries: 50_000, headBytes: 5_000_000, manifestBytes: 16 * MIB }

export interface RequiredVersion {
  readonly version: string
  /** Names the cause, as the subject of a sentence. */
  readonly feature: string
}

interface TreeOutline {
  readonly manifest: Manifest
  readonly head: { readonly byteLength: number }
}

/** Null if every version accepts the tree. */
export function requiredVersion(pack: TreeOutline): RequiredVersion | null {
  const feature = newerFeature(pack)
  return feature === null ? null : { version: '0.4.0', feature }
}

function newerFeature({ manifest, head }: TreeOutline): string | null {
  const { entries } = manifest
  if (entries.length > earlier.entries) return 'a tree of more than 50,000 entries'
  if (head.byteLength > earlier.headBytes) return 'a tree with a compressed index of more than 5 MB'
  const link = entries.find((item) => item.tag === 'link' && item.target === rootTarget(item.path))
  if (link !== undefined) return `the link ${JSON.stringify(link.path)} to the top of the tree`
  // Encoding is slow, and an upper bound settles most trees.
  const bound = entries.reduce(
    (sum, entry) =>
      sum + 48 + 3 * (entry.path.length + (entry.tag === 'link' ? entry.target.length : 0)),
    16
  )
  const isLong =
    bound > earlier.manifestBytes && encodeManifest(manifest).byteLength > earlier.manifestBytes
  return isLong ? 'a tree with a file list of more than 16 MiB' : null
}
