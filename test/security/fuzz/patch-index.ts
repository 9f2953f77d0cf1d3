import { equal, type Bytes } from '../../../lib/core/base/bytes.ts'
import { KIB, MIB } from '../../../lib/core/base/units.ts'
import {
  decodePatchIndex,
  encodePatchIndex,
  type PatchIndexItem
} from '../../../lib/core/artifact/patch/core-index.ts'
import { rankRoutes } from '../../../lib/core/artifact/download-routes.ts'
import type { Artifact } from '../../../lib/core/records/authority/release.ts'
import type { FuzzRandom } from './random.ts'
import { mutateBytes, mutateValue } from './mutate.ts'
import {
  attempt,
  assertSanity,
  tryEncode,
  type FuzzInput,
  type Outcome,
  type Target
} from './target.ts'

/** Fuzzes the index in block 0 of a patch core. */
export const indices: Target = {
  name: 'indices',
  weight: 3,
  sanity: sanityOfIndices,
  run: runIndex
}

const digest = (number: number): Bytes => new Uint8Array(32).fill(number)

/** The artifact that the index belongs to. */
const artifact: Artifact = {
  component: '',
  platform: 'linux-x64',
  treeDigest: digest(9),
  entries: 8,
  bytes: 20_000,
  tree: { key: digest(8), blocks: 2, bytes: 9_000 },
  patch: null
}

const items: readonly PatchIndexItem[] = [
  {
    kind: 'patch',
    from: digest(1),
    chunkBytes: 900_000,
    place: { startBlock: 1, bytes: 300 * KIB, lgwin: 24 }
  },
  { kind: 'base', from: digest(2), chunkBytes: 7 },
  {
    kind: 'patch',
    from: digest(3),
    chunkBytes: MIB,
    place: { startBlock: 3, bytes: 17, lgwin: 27 }
  },
  { kind: 'solid', place: { startBlock: 4, bytes: 256 * KIB, lgwin: 24 } }
]
const blocksOfItems = 5

function sanityOfIndices(): void {
  const read = decodePatchIndex(encodePatchIndex(items), blocksOfItems)
  assertSanity(equal(encodePatchIndex(read), encodePatchIndex(items)), 'a good index')
}

async function runIndex(random: FuzzRandom, offered: FuzzInput): Promise<Outcome> {
  const changed = random.chance(1, 2)
    ? tryEncode(() => encodePatchIndex(mutateItems(random)))
    : null
  const bytes = changed ?? mutateBytes(encodePatchIndex(items), random)
  const blocks = random.chance(1, 4) ? random.below(2_000) : blocksOfItems
  offered.what = `an index of ${blocks} blocks`
  offered.bytes = bytes
  return await attempt(
    () => decodePatchIndex(bytes, blocks),
    (read) => indexViolation(read, bytes, blocks)
  )
}

/** Mutates the items, reverting any that cannot be encoded. */
function mutateItems(random: FuzzRandom): readonly PatchIndexItem[] {
  return mutateValue(items, random).map((item, i) => {
    if (!['patch', 'solid', 'base'].includes(item.kind)) return items[i % items.length]!
    const numbers = item.kind === 'solid' ? [] : [item.chunkBytes]
    const place = item.kind === 'base' ? [] : Object.values(item.place)
    const isGood = [...numbers, ...place].every((n) => Number.isSafeInteger(n) && n >= 0)
    return isGood ? item : items[i % items.length]!
  })
}

function indexViolation(
  read: readonly PatchIndexItem[],
  bytes: Bytes,
  blocks: number
): string | null {
  if (!equal(encodePatchIndex(read), bytes)) return 'non-canonical encoding'
  for (const item of read) {
    if (item.kind === 'base') continue
    const { startBlock, bytes: size } = item.place
    const end = startBlock + Math.ceil(size / (256 * KIB))
    if (startBlock < 1 || size < 1 || end > blocks) return 'a route that lies outside its core'
  }
  const local = [digest(1), digest(2), digest(3)]
  const routes = rankRoutes({ artifact, items: read, local, others: [], lgwinMax: 24 })
  if (!routes.some(({ tag }) => tag === 'chunks')) return 'the chunk route is missing'
  const isFinite = routes.every(({ cost }) => Number.isFinite(cost) && cost >= 0)
  if (!isFinite) return 'invalid route cost'
  return null
}
