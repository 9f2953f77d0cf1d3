/** `ota.json` is published in full and as strict JSON, which nodes of every version accept. */
import { fromText, type Bytes } from '../base/bytes.ts'
import { orNull } from '../base/errors.ts'
import { otaJsonBytesMax } from '../base/limits.ts'
import type { Disk, Stat } from '../base/ports.ts'
import { decodeSignedText } from '../base/user-text.ts'
import { decodeOtaJson } from '../records/ota-json/decode.ts'
import {
  expandShortForm,
  parseOtaJson,
  withoutEditorForms,
  withPublishedKeys,
  type Expansion
} from '../records/ota-json/editor-forms.ts'

/** Expands a file in the short form, which people may write for a web app; null for any other file. */
export function expandedOtaJson(bytes: Bytes, expansion?: Expansion): string | null {
  return orNull(() => expandShortForm(parseOtaJson(bytes), expansion), 'BAD_TREE')
}

/** Returns `bytes` itself if there is nothing to change, or if the file is invalid. */
export function plainOtaJson(bytes: Bytes): Bytes {
  // Whoever decodes the file reports the error, with a position in the user's text.
  if (orNull(() => decodeOtaJson(bytes), 'BAD_TREE') === null) return bytes
  const text = decodeSignedText(bytes)
  const published = withPublishedKeys(expandedOtaJson(bytes) ?? withoutEditorForms(text))
  return published === text ? bytes : fromText(published)
}

/** A disk on which the `ota.json` of `folder` has its published content. */
export function withPlainOtaJson(disk: Disk, folder: string): Disk {
  const file = `${folder}/ota.json`
  let content: Promise<Bytes | null> | null = null
  const load = async (): Promise<Bytes | null> => {
    const found = await disk.stat(file)
    const bytes = found?.type === 'file' && found.size <= otaJsonBytesMax && (await disk.read(file))
    if (bytes === false || bytes === null) return null
    const plain = plainOtaJson(bytes)
    return plain === bytes ? null : plain
  }
  const rewritten = (): Promise<Bytes | null> => (content ??= load())
  const stat = async (): Promise<Stat | null> => {
    const [found, bytes] = [await disk.stat(file), await rewritten()]
    if (found === null || bytes === null) return found
    return { ...found, size: bytes.byteLength, ...('stamp' in found && { stamp: undefined }) }
  }
  const readAt = async (offset: number, size: number, into?: Bytes): Promise<Bytes> => {
    const bytes = await rewritten()
    if (bytes === null) return await disk.readAt(file, offset, size, into)
    return Uint8Array.from(bytes.subarray(offset, offset + size))
  }
  return {
    ...disk,
    stat: (path) => (path === file ? stat() : disk.stat(path)),
    async read(path, bytesMax) {
      const bytes = path === file ? await rewritten() : null
      return bytes === null ? await disk.read(path, bytesMax) : Uint8Array.from(bytes)
    },
    readAt: (path, offset, size, into) =>
      path === file ? readAt(offset, size, into) : disk.readAt(path, offset, size, into)
  }
}
