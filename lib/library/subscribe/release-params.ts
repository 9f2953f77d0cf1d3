/** Reads and caches the parameters of fetched releases. */
import { toText } from '../../core/base/bytes.ts'
import type { Disk } from '../../core/base/ports.ts'
import { decodeOtaJson } from '../../core/records/ota-json/decode.ts'
import { decodeParams, encodeParams, type ParamValue } from '../../core/records/ota-json/params.ts'

/** Parameter JSON by release id, newest last. */
export type ParamsByRelease = Readonly<Record<string, string>>

/** The running, previous and newly fetched releases, plus one spare. */
const releasesKept = 4

/** Parameter values by name. */
export type ReleaseParams = Readonly<Record<string, ParamValue>>

/**
 * The parameters of the release in `folder`, as JSON. Null if it declares none. Throws `BAD_TREE` if
 * a value violates the schema.
 */
export async function readParams(disk: Disk, folder: string): Promise<string | null> {
  const declared = await disk.read(`${folder}/ota.json`)
  if (declared === null) return null
  const { params } = decodeOtaJson(declared)
  if (params.size === 0) return null
  return toText(encodeParams(decodeParams(await disk.read(`${folder}/params.json`), params)))
}

export function withParams(
  cache: ParamsByRelease,
  release: string,
  text: string | null
): ParamsByRelease {
  const others = Object.entries(cache).filter(([name]) => name !== release)
  const entry = text === null ? [] : [[release, text] as const]
  return Object.fromEntries([...others, ...entry].slice(-releasesKept))
}

/** The text was validated before it was stored. */
export function parseStoredParams(text: string | undefined): ReleaseParams {
  return text === undefined ? {} : (JSON.parse(text) as ReleaseParams)
}
