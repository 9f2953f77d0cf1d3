/** Predicts whether a solid stream is worth compressing a tree a second time. */
import { concat, fromText, toText, type Bytes } from '../../base/bytes.ts'
import type { Disk } from '../../base/ports.ts'
import { MIB } from '../../base/units.ts'
import { buildContentSequence, readSequence, type ContentSequence } from '../content-sequence.ts'
import type { Pack } from '../pack.ts'
import { cacheKey, type WorkCache } from '../work-cache.ts'
import { DistantRepeats } from './distant-repeats.ts'
import { quickBinarySize } from './stream-compression.ts'

/** At quality 9, a solid stream saves about twice the estimate. This keeps the loss under 20%. */
const minSaving = 0.095
const largeFileBytes = 2 * MIB
/** Small files compress far better together: by 15 to 65% in the trees measured. */
const smallFileSaving = 2 / 3
const samples = 16
const chunksPerSample = 8

/** A chunk of a large file: its place in the content sequence, and the size of its block. */
interface Span {
  readonly start: number
  readonly size: number
  readonly stored: number
}

type Read = (span: Span) => Promise<Bytes>

/** False for most trees that consist of one large binary. Depends only on the tree. */
export async function isSolidPromising(
  disk: Disk,
  { folder, pack }: { readonly folder: string; readonly pack: Pack },
  cache: WorkCache
): Promise<boolean> {
  const sequence = buildContentSequence(pack.manifest)
  const { spans, smallStored } = splitBlocks(pack, sequence)
  const smallShare = smallStored / pack.core.bytes
  if (spans.length === 0 || smallShare * smallFileSaving >= minSaving) return true
  const large = sequence.contents.filter(({ size }) => size >= largeFileBytes)
  const key = cacheKey('solid saving', [concat(large.map(({ hash }) => hash))])
  const cached = await cache.get(key)
  const read: Read = (span) => readSequence(disk, folder, sequence, span)
  const saving = cached === null ? await estimateSaving(spans, read) : Number(toText(cached))
  if (cached === null) await cache.put(key, fromText(String(saving)))
  return smallShare * smallFileSaving + (1 - smallShare) * saving >= minSaving
}

function splitBlocks(
  pack: Pack,
  { contents }: ContentSequence
): { readonly spans: readonly Span[]; readonly smallStored: number } {
  const sizes = pack.blockSizes.slice(pack.blockSizes.length - pack.chunks.length)
  const spans: Span[] = []
  let [start, file, smallStored] = [0, 0, pack.head.byteLength]
  for (const index of pack.order) {
    const [size, stored] = [pack.chunks[index]?.rawSize ?? 0, sizes[index] ?? 0]
    while ((contents[file + 1]?.start ?? Infinity) <= start) file += 1
    if ((contents[file]?.size ?? 0) >= largeFileBytes) spans.push({ start, size, stored })
    else smallStored += stored
    start += size
  }
  return { spans, smallStored }
}

/** What neighbouring chunks save together, plus the share that repeats distant data if it matters. */
async function estimateSaving(spans: readonly Span[], read: Read): Promise<number> {
  const stride = Math.max(chunksPerSample, Math.floor(spans.length / samples))
  let [apart, together] = [0, 0]
  for (let first = 0; first < spans.length; first += stride) {
    const parts: Bytes[] = []
    for (const span of spans.slice(first, first + chunksPerSample)) {
      apart += span.stored
      parts.push(await read(span))
    }
    together += await quickBinarySize(concat(parts))
  }
  const saving = 1 - together / apart
  if (saving >= minSaving) return saving
  const repeats = new DistantRepeats()
  for (const span of spans) repeats.add(await read(span))
  return saving + repeats.share
}
