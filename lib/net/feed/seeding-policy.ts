import { fromText, type Bytes } from '../../core/base/bytes.ts'
import type { CoreRef } from '../../core/records/authority/release.ts'
import { hash } from '../../core/trust/hash.ts'

/**
 * How much a node seeds.
 * - `full`: every tree it installs, but only a share of the large ones.
 * - `sparse`: the blocks it downloaded, plus a share of complete trees.
 * - `off`: only cores it is currently downloading.
 */
export type SeedingPolicy = 'full' | 'sparse' | 'off'

/** Cores above this size are seeded by only a share of the nodes. */
const largeBytes = 256_000_000
/** That share is one node in this many. */
const seederRatio = 4

/**
 * Whether this node rebuilds the complete core for seeding. Hashing `ticket`, the node's
 * key, selects a stable quarter of the nodes per core. Without a ticket, `full` always seeds and
 * `sparse` never does.
 */
export function shouldSeedFully(
  policy: SeedingPolicy,
  ticket: Bytes | null,
  core: CoreRef
): boolean {
  if (policy === 'off') return false
  if (policy === 'full' && (core.bytes <= largeBytes || ticket === null)) return true
  if (ticket === null) return false
  const [first = 0] = hash([fromText('upswell/seed/v1'), ticket, core.key])
  return first % seederRatio === 0
}
