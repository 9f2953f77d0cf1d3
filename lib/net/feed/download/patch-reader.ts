/** Reads one route of a patch core as a contiguous byte range. */
import type { Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { routeBlockBytes, type PatchIndexItem } from '../../../core/artifact/patch/core-index.ts'
import type { PatchSource } from '../../../core/artifact/patch/read-patch.ts'
import type { CoreDownload } from './core-download.ts'

/** Location of a route in its patch core. */
export type PatchLocation = Extract<PatchIndexItem, { kind: 'solid' }>['place']

/** The block indices of a route, in order. */
export function routeBlocks({ startBlock, bytes }: PatchLocation): readonly number[] {
  const count = Math.ceil(bytes / routeBlockBytes)
  return Array.from({ length: count }, (_, i) => startBlock + i)
}

/** Total size of some blocks of a route. Only its last block can be short. */
export function bytesOfBlocks(location: PatchLocation, blocks: readonly number[]): number {
  return blocks.reduce((sum, block) => sum + blockSize(location, block - location.startBlock), 0)
}

function blockSize({ bytes }: PatchLocation, index: number): number {
  return Math.min(routeBlockBytes, bytes - index * routeBlockBytes)
}

/** Requests all blocks of a route, header first, and returns a reader that waits for them. */
export async function openRoute(
  download: CoreDownload,
  location: PatchLocation
): Promise<PatchSource> {
  const blocks = routeBlocks(location)
  await download.request(blocks, location.bytes / blocks.length)
  return {
    size: location.bytes,
    read: async (offset, size) => await readAt(download, location, offset, size)
  }
}

async function readAt(
  download: CoreDownload,
  location: PatchLocation,
  offset: number,
  size: number
): Promise<Bytes> {
  const end = Math.min(location.bytes, offset + size)
  const bytes = new Uint8Array(Math.max(0, end - offset))
  for (let position = offset; position < end;) {
    const index = Math.floor(position / routeBlockBytes)
    const start = index * routeBlockBytes
    const block = await download.block(location.startBlock + index)
    const need = blockSize(location, index)
    if (block.byteLength !== need) {
      const facts = { block: location.startBlock + index, have: block.byteLength, need }
      throw new OtaError('PATCH_FAILED', `a block of the patch is not ${need} bytes long`, {
        facts
      })
    }
    const piece = block.subarray(position - start, end - start)
    bytes.set(piece, position - offset)
    position += piece.byteLength
  }
  return bytes
}
