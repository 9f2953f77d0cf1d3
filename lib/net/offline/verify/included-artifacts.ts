import { equal, type Bytes } from '../../../core/base/bytes.ts'
import type { Artifact, CoreRef } from '../../../core/records/authority/release.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'

/** A release artifact whose complete tree is in a bundle or mirror. */
export interface IncludedArtifact {
  readonly release: Bytes
  readonly label: string
  readonly platform: string
  /** Stored size of the tree, plus its patches if included. */
  readonly bytes: number
  readonly hasPatches: boolean
}

/** Lists the artifacts of admitted releases that can be installed from `cores`. */
export function findIncludedArtifacts(
  trustState: TrustState | null,
  cores: readonly CoreRef[]
): readonly IncludedArtifact[] {
  const has = (item: CoreRef | null): item is CoreRef =>
    item !== null && cores.some(({ key }) => equal(key, item.key))
  const describe = ({ tree, patch, platform }: Artifact) => {
    if (!has(tree)) return []
    const hasPatches = has(patch)
    return [{ platform, hasPatches, bytes: tree.bytes + (hasPatches ? patch.bytes : 0) }]
  }
  return (trustState?.releases ?? []).flatMap(({ id, body }) =>
    body.artifacts.flatMap(describe).map((item) => ({ release: id, label: body.label, ...item }))
  )
}
