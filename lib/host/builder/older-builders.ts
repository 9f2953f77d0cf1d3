/** Finds what makes a node of 0.33.0 pack its own build to another tree. */
import { expandedOtaJson } from '../../core/artifact/plain-ota-json.ts'
import { otaJsonBytesMax } from '../../core/base/limits.ts'
import type { Disk } from '../../core/base/ports.ts'
import { decodeOtaJson } from '../../core/records/ota-json/decode.ts'
import { defaultClassSince } from '../../core/records/ota-json/editor-forms.ts'

/** The first version that writes out the folder's `ota.json` as this one does; null if 0.33.0 does. */
export async function leastBuilderVersion(disk: Disk, folder: string): Promise<string | null> {
  const bytes = await disk.read(`${folder}/ota.json`, otaJsonBytesMax)
  if (bytes === null || expandedOtaJson(bytes) === null) return null
  return decodeOtaJson(bytes).handover.isDefault ? defaultClassSince : null
}
