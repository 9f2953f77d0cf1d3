/** `ota.json` is published as strict JSON, which nodes of every version accept. */
import { fromText, type Bytes } from '../base/bytes.ts'
import { isOtaError } from '../base/errors.ts'
import { otaJsonBytesMax } from '../base/limits.ts'
import type { Disk } from '../base/ports.ts'
import { detectEncoding } from '../base/user-text.ts'
import { decodeOtaJson } from '../records/ota-json/decode.ts'
import { withoutEditorForms } from '../records/ota-json/editor-forms.ts'

/** Returns `bytes` itself if there is nothing to remove, or if the file is invalid. */
export function plainOtaJson(bytes: Bytes): Bytes {
  const text = new TextDecoder(detectEncoding(bytes)).decode(bytes)
  const plain = withoutEditorForms(text)
  if (plain === text) return bytes
  try {
    decodeOtaJson(bytes)
    return fromText(plain)
  } catch (error) {
    // Whoever decodes the file reports the error, with a position in the user's text.
    if (isOtaError(error, 'BAD_TREE')) return bytes
    throw error
  }
}

/** A disk on which the `ota.json` of `folder` has its published content. */
export function withPlainOtaJson(disk: Disk, folder: string): Disk {
  const file = `${folder}/ota.json`
  let content: Promise<Bytes | null> | null = null
  const load = async (): Promise<Bytes | null> => {
    const stat = await disk.stat(file)
    const bytes = stat?.type === 'file' && stat.size <= otaJsonBytesMax && (await disk.read(file))
    if (bytes === false || bytes === null) return null
    const plain = plainOtaJson(bytes)
    return plain === bytes ? null : plain
  }
  const rewritten = (): Promise<Bytes | null> => (content ??= load())
  return {
    ...disk,
    async stat(path) {
      const stat = await disk.stat(path)
      const bytes = path === file ? await rewritten() : null
      return stat === null || bytes === null ? stat : { ...stat, size: bytes.byteLength }
    },
    async read(path, bytesMax) {
      const bytes = path === file ? await rewritten() : null
      return bytes === null ? await disk.read(path, bytesMax) : Uint8Array.from(bytes)
    },
    async readAt(path, offset, size, into) {
      const bytes = path === file ? await rewritten() : null
      if (bytes === null) return await disk.readAt(path, offset, size, into)
      return Uint8Array.from(bytes.subarray(offset, offset + size))
    }
  }
}
