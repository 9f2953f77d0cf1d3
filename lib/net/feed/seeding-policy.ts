import { fromText, type Bytes } from '../../core/base/bytes.ts'
import type { CoreRef } from '../../core/records/authority/release.ts'
import { hash } from '../../core/trust/hash.ts'

/**
 * How much a node seeds.
 * - `full`: every tree it installs, which it can then also repair without a peer.
 * - `sparse`: the blocks it downloaded, plus a share of complete trees.
 * - `off`: only cores it is currently downloading.
 */
export type SeedingPolicy = 'full' | 'sparse' | 'off'

/** Under `sparse`, one node in this many seeds a tree. */
const seederRatio = 4

/**
 * Whether this node rebuilds the complete core for seeding. Hashing `ticket`, the node's
 * key, selects a stable quarter of the nodes per core. Without a ticket, `sparse` never seeds.
 */
export function shouldSeedFully(
  policy: SeedingPolicy,
  ticket: Bytes | null,
  core: CoreRef
): boolean {
  if (policy !== 'sparse') return policy === 'full'
  if (ticket === null) return false
  const [first = 0] = hash([fromText('upswell/seed/v1'), ticket, core.key])
  return first % seederRatio === 0
}
