/** Reads the streams of a patch and produces its target bytes. */
import type { Bytes } from '../../base/bytes.ts'
import {
  applyWindow,
  bufferedLiterals,
  maxBufferedLiteralBytes,
  StreamedLiterals,
  uncompressedLiterals,
  type Literals
} from './apply-window.ts'
import type { ConcatenatedFiles } from './concatenated-files.ts'
import type { PatchHeader } from './format.ts'
import { unpackStream } from './stream-compression.ts'
import type { StreamDescriptor } from './stream-descriptor.ts'
import { streamNames } from './streams.ts'

/** Random access to a patch. `size` comes from the patch core index. */
export interface PatchSource {
  readonly size: number
  read(offset: number, size: number): Promise<Bytes>
}

export async function readStream(
  patch: PatchSource,
  offset: number,
  desc: StreamDescriptor
): Promise<Bytes> {
  return await unpackStream(await patch.read(offset, desc.packedSize), desc)
}

/**
 * Yields the new contents in order, in pieces that are valid until the next is requested. It leaves
 * out the windows whose indices are in `skipped`.
 */
export async function* readTargets(
  patch: PatchSource,
  header: PatchHeader,
  source: ConcatenatedFiles,
  skipped: ReadonlySet<number> = new Set()
): AsyncGenerator<Bytes> {
  let offset = header.size + header.delta.packedSize
  const next = async (desc: StreamDescriptor): Promise<Bytes> => {
    offset += desc.packedSize
    return await readStream(patch, offset - desc.packedSize, desc)
  }
  for (const [index, window] of header.windows.entries()) {
    if (skipped.has(index)) {
      for (const name of streamNames) offset += window[name].packedSize
      continue
    }
    const streams = {
      targetSize: window.targetSize,
      sourceSize: window.source.end - window.source.start,
      control: await next(window.control),
      zeros: await next(window.zeros),
      differences: await next(window.differences)
    }
    const extra = await openLiterals(patch, offset, window.extra)
    offset += window.extra.packedSize
    try {
      yield* applyWindow({ ...streams, extra }, (at, size, into) =>
        source.read(window.source.start + at, size, into)
      )
    } finally {
      extra.close?.()
    }
  }
}

/** Long literals are streamed: in a solid stream they make up the entire tree. */
async function openLiterals(
  patch: PatchSource,
  offset: number,
  desc: StreamDescriptor
): Promise<Literals & { readonly close?: () => void }> {
  if (desc.rawSize <= maxBufferedLiteralBytes)
    return bufferedLiterals(await readStream(patch, offset, desc))
  const read = async (at: number, size: number): Promise<Bytes> =>
    await patch.read(offset + at, size)
  return desc.codec === 0
    ? uncompressedLiterals(read, desc.rawSize)
    : new StreamedLiterals(read, desc)
}
