/** Presents a build folder as the tree that is published. */
import { isOtaError } from '../base/errors.ts'
import { otaJsonBytesMax } from '../base/limits.ts'
import type { Disk } from '../base/ports.ts'
import { decodeOtaJson } from '../records/ota-json/decode.ts'
import { withSqliteFiles } from '../records/ota-json/state-sections.ts'
import { applyExclusions, type Exclusions } from './exclude.ts'
import { withPlainLinks } from './plain-links.ts'
import { withPlainOtaJson } from './plain-ota-json.ts'

/**
 * Hides excluded and persistent paths, and normalises links and `ota.json`. Everything that packs a user's folder
 * reads it through the returned disk, so that all get the same digest. The folder is not changed.
 */
export async function viewInput(
  source: Disk,
  folder: string,
  patterns: readonly string[] = []
): Promise<Exclusions> {
  const all = [...patterns, ...(await persistentPatterns(source, folder))]
  const { disk, excluded } = await applyExclusions(source, folder, all)
  return { disk: withPlainOtaJson(withPlainLinks(disk, folder), folder), excluded }
}

/** Nodes keep their own data at these paths, so a developer's local data is not published. */
async function persistentPatterns(disk: Disk, folder: string): Promise<readonly string[]> {
  const path = `${folder}/ota.json`
  const found = await disk.stat(path)
  const bytes =
    found?.type === 'file' && found.size <= otaJsonBytesMax ? await disk.read(path) : null
  try {
    const { folders = [], files = [] } = (bytes && decodeOtaJson(bytes).persist) ?? {}
    return [...folders, ...files.flatMap(withSqliteFiles)].map((item) => `/${item}`)
  } catch (error) {
    // Whoever reads the file for the release reports the error.
    if (isOtaError(error, 'BAD_TREE')) return []
    throw error
  }
}
