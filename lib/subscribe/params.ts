import { fromText, toText } from '../base/bytes.ts'
import type { Disk } from '../base/ports.ts'
import { decodeOtaJson } from '../records/ota-json/decode.ts'
import { decodeParams, encodeParams, keepParams } from '../records/ota-json/params.ts'
import type { ParamValue } from '../records/ota-json/types.ts'

/** Texts of `params.json` by release, the newest last. */
export type KnownParams = Readonly<Record<string, string>>

/** What runs, what ran before, what was just fetched, and one to spare. */
const releasesKept = 4

/** Values by name, as an app reads them. */
export type ParamsOf = Readonly<Record<string, ParamValue>>

/**
 * The values in force under a release that lies in `folder`, as text: its own, else those that the
 * running one had, as far as its schema knows them. Null where it declares none. Throws `BAD_TREE`
 * for a value against the schema.
 */
export async function readParams(
  disk: Disk,
  folder: string,
  inForce: string | null
): Promise<string | null> {
  const declared = await disk.read(`${folder}/ota.json`)
  if (declared === null) return null
  const { params } = decodeOtaJson(declared)
  if (params.size === 0) return null
  const own = await disk.read(`${folder}/params.json`)
  const held = inForce === null ? null : fromText(inForce)
  return toText(encodeParams(own === null ? keepParams(held, params) : decodeParams(own, params)))
}

export function withParams(known: KnownParams, release: string, text: string | null): KnownParams {
  const others = Object.entries(known).filter(([name]) => name !== release)
  const own = text === null ? [] : [[release, text] as const]
  return Object.fromEntries([...others, ...own].slice(-releasesKept))
}

/** Our own text, which was checked when it was written. */
export function valuesOf(text: string | undefined): ParamsOf {
  return text === undefined ? {} : (JSON.parse(text) as ParamsOf)
}
