/** Finds what makes an older node pack its own build to another tree. */
import type { Manifest } from '../../core/artifact/manifest.ts'
import { expandedOtaJson, plainOtaJson } from '../../core/artifact/plain-ota-json.ts'
import { otaJsonBytesMax, userFileBytesMax } from '../../core/base/limits.ts'
import type { Disk } from '../../core/base/ports.ts'
import { decodeSignedText } from '../../core/base/user-text.ts'
import { decodeOtaJson } from '../../core/records/ota-json/decode.ts'
import {
  blankScheduleTabs,
  defaultClassSince,
  installerSince,
  progressSince
} from '../../core/records/ota-json/editor-forms.ts'

export async function hasShortOtaJson(disk: Disk, folder: string): Promise<boolean> {
  const bytes = await disk.read(`${folder}/ota.json`, otaJsonBytesMax)
  return bytes !== null && expandedOtaJson(bytes) !== null
}

export async function hasScheduleTabs(disk: Disk, folder: string): Promise<boolean> {
  const bytes = await disk.read(`${folder}/ota.json`, otaJsonBytesMax)
  const text = bytes === null ? '' : decodeSignedText(bytes)
  return blankScheduleTabs(text) !== text
}

/** The first version that publishes every key of the `ota.json` under the same name, or null. */
export async function renamedKeysSince(disk: Disk, folder: string): Promise<string | null> {
  const bytes = await disk.read(`${folder}/ota.json`, otaJsonBytesMax)
  if (bytes === null || plainOtaJson(bytes) === bytes) return null
  const { metrics, requires, handover } = decodeOtaJson(bytes)
  if (handover.isDefault && expandedOtaJson(bytes) !== null) return defaultClassSince
  if (requires.installer !== undefined) return installerSince
  return metrics?.read.some(({ progress }) => progress !== undefined) ? progressSince : null
}

/** Returns a path that nodes before 0.4.0 would not normalise as `manifest` does, or null. */
export async function findNormalisedPath(
  disk: Disk,
  folder: string,
  { entries }: Manifest
): Promise<string | null> {
  for (const entry of entries) {
    const path = `${folder}/${entry.path}`
    if (entry.tag === 'link' && (await disk.readLink(path)) !== entry.target) return entry.path
    if (entry.tag !== 'file') continue
    const name = entry.path.slice(entry.path.lastIndexOf('/') + 1)
    const isOtaJson = name === 'ota.json' && entry.size <= otaJsonBytesMax
    const isPatterns = /^\.ota(?:ignore|exec)$/.test(name) && entry.size <= userFileBytesMax
    const bytes = isOtaJson || isPatterns ? await disk.read(path) : null
    if (bytes === null) continue
    const differs = isOtaJson
      ? plainOtaJson(bytes) !== bytes
      : /\[[!^:]/.test(decodeSignedText(bytes))
    if (differs) return entry.path
  }
  return null
}
