/** Finds the `ota.json` that goes with an image. */
import { dirname, join } from 'node:path'
import { isOtaError, OtaError } from '../../core/base/errors.ts'
import type { Bytes } from '../../core/base/bytes.ts'
import { decodeOtaJson } from '../../core/records/ota-json/decode.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import { paramsFile } from '../pack.ts'
import { readSmall } from './documents.ts'
import { folderFiles, type ImageFiles } from './image-files.ts'

export interface FoundOtaJson {
  readonly path: string
  readonly otaJson: OtaJson
  /** It and `params.json`, by name. */
  readonly files: ReadonlyMap<string, Bytes>
  /** Whether it would also describe the input as ordinary files. */
  readonly isOwn: boolean
}

export interface LocalImage {
  readonly path: string
  readonly files: ImageFiles
  readonly isArchive: boolean
}

/** Looks inside a layout or archive, then beside it, then in the current folder. */
export async function findOtaJson(image: LocalImage | null): Promise<FoundOtaJson | null> {
  const places = [
    ...(image === null
      ? []
      : [
          { folder: image.path, files: image.files, isOwn: true },
          inFolder(dirname(image.path), image.isArchive)
        ]),
    inFolder(process.cwd(), false)
  ]
  let other: FoundOtaJson | null = null
  for (const { folder, files, isOwn } of places) {
    const found = await readOtaJsonFrom(files, join(folder, 'ota.json'), isOwn)
    if (found !== null && (isOwn || found.otaJson.image !== undefined)) return found
    other ??= found
  }
  return other
}

function inFolder(
  folder: string,
  isOwn: boolean
): { folder: string; files: ImageFiles; isOwn: boolean } {
  return { folder, files: folderFiles(folder), isOwn }
}

async function readOtaJsonFrom(
  from: ImageFiles,
  path: string,
  isOwn: boolean
): Promise<FoundOtaJson | null> {
  const range = await from('ota.json')
  if (range === null) return null
  const bytes = await readSmall(range, path)
  const otaJson = decodeAt(bytes, path)
  const files = new Map([['ota.json', bytes]])
  const params = otaJson.params.size === 0 ? null : await from(paramsFile)
  if (params !== null) files.set(paramsFile, await readSmall(params, paramsFile))
  return { path, otaJson, files, isOwn }
}

/** The error says which file it was. */
function decodeAt(bytes: Bytes, path: string): OtaJson {
  try {
    return decodeOtaJson(bytes)
  } catch (cause) {
    if (!isOtaError(cause)) throw cause
    const { code, message, hint, facts } = cause
    throw new OtaError(
      code,
      message.replace('ota.json', () => path),
      { ...(hint !== null && { hint }), facts, cause }
    )
  }
}
