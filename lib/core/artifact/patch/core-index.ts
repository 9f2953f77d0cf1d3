/** The index in block 0 of a patch core, which lists its routes: patches and the solid stream. */
import { equal, fromText, type Bytes } from '../../base/bytes.ts'
import { KIB } from '../../base/units.ts'
import { ByteReader, badPatch, ByteSink } from '../byte-codec.ts'

const magic = fromText('OPC1')
const indexBytesMax = 4 * KIB
/** Block size of a patch core. Each route starts on a block boundary. */
export const routeBlockBytes = 256 * KIB
const itemsMax = 9

/** Location of a route in the patch core. */
export interface RouteLocation {
  readonly startBlock: number
  readonly bytes: number
  /** Required decoder window, in bits. */
  readonly lgwin: number
}

export type PatchIndexItem =
  /** `chunkBytes`: tree core bytes that a node with this base would fetch, including the head. */
  | {
      readonly kind: 'patch'
      readonly from: Bytes
      readonly chunkBytes: number
      readonly place: RouteLocation
    }
  | { readonly kind: 'solid'; readonly place: RouteLocation }
  | { readonly kind: 'base'; readonly from: Bytes; readonly chunkBytes: number }

export function encodePatchIndex(items: readonly PatchIndexItem[]): Bytes {
  const out = new ByteSink()
  out.bytes(magic)
  out.varint(items.length)
  for (const item of items) {
    out.u8(item.kind === 'patch' ? 0 : item.kind === 'solid' ? 1 : 2)
    if (item.kind !== 'solid') {
      out.bytes(item.from)
      out.varint(item.chunkBytes)
    }
    if (item.kind !== 'base') writeLocation(out, item.place)
  }
  return out.toBytes()
}

/**
 * Decodes block 0 of a patch core. Routes must be contiguous and end at the signed block count.
 * Throws `PATCH_FAILED` or `BAD_TREE`.
 */
export function decodePatchIndex(bytes: Bytes, blocks: number): readonly PatchIndexItem[] {
  if (bytes.byteLength > indexBytesMax) throw badPatch('has an index that is too long')
  const reader = new ByteReader(bytes, 'the patch index')
  if (!equal(reader.bytes(4), magic)) throw badPatch('does not begin with "OPC1"')
  const count = reader.varint(itemsMax)
  if (count === 0) throw badPatch('has an empty index')
  const items: PatchIndexItem[] = []
  let nextBlock = 1
  for (let i = 0; i < count; i += 1) {
    const item = readItem(reader)
    if (item.kind !== 'base') {
      if (item.place.startBlock !== nextBlock) throw badPatch('has routes that are not contiguous')
      nextBlock += routeBlockCount(item.place.bytes)
    }
    items.push(item)
  }
  reader.end()
  if (nextBlock !== blocks) throw badPatch('does not have the signed number of blocks')
  return items
}

export function routeBlockCount(bytes: number): number {
  return Math.ceil(bytes / routeBlockBytes)
}

function readItem(reader: ByteReader): PatchIndexItem {
  const kind = reader.u8()
  if (kind === 1) return { kind: 'solid', place: readLocation(reader) }
  if (kind !== 0 && kind !== 2) throw badPatch(`has a route of unknown kind ${kind}`)
  const from = reader.bytes(32)
  const chunkBytes = reader.varint()
  return kind === 2
    ? { kind: 'base', from, chunkBytes }
    : { kind: 'patch', from, chunkBytes, place: readLocation(reader) }
}

function writeLocation(out: ByteSink, { startBlock, bytes, lgwin }: RouteLocation): void {
  out.varint(startBlock)
  out.varint(bytes)
  out.u8(lgwin)
}

function readLocation(reader: ByteReader): RouteLocation {
  const startBlock = reader.varint()
  const bytes = reader.varint()
  const lgwin = reader.u8()
  if (bytes === 0) throw badPatch('has an empty route')
  if (lgwin !== 24 && lgwin !== 27) throw badPatch(`asks for a window of ${lgwin} bits`)
  return { startBlock, bytes, lgwin }
}
