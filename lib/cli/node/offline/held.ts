import { equal, type Bytes } from '../../../base/bytes.ts'
import type { Artifact, CoreRef } from '../../../records/authority/release.ts'
import type { Believed } from '../../../trust/belief/believed.ts'

/** Bytes of one tree of a release that are whole in what was judged. */
export interface Held {
  readonly release: Bytes
  readonly label: string
  readonly platform: string
  /** Stored bytes of the tree, and of its patches where those are there too. */
  readonly bytes: number
  readonly hasPatches: boolean
}

/** Which releases can be installed from these cores; what nobody released is left out. */
export function heldBy(believed: Believed | null, cores: readonly CoreRef[]): readonly Held[] {
  const has = (one: CoreRef | null): one is CoreRef =>
    one !== null && cores.some(({ key }) => equal(key, one.key))
  const heldOf = ({ tree, patch, platform }: Artifact) => {
    if (!has(tree)) return []
    const hasPatches = has(patch)
    return [{ platform, hasPatches, bytes: tree.bytes + (hasPatches ? patch.bytes : 0) }]
  }
  return (believed?.releases ?? []).flatMap(({ id, body }) =>
    body.artifacts.flatMap(heldOf).map((one) => ({ release: id, label: body.label, ...one }))
  )
}
