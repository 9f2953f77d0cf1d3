/** Presents a build folder as the tree that is published. */
import type { Disk } from '../base/ports.ts'
import { applyExclusions, type Exclusions } from './exclude.ts'
import { withPlainLinks } from './plain-links.ts'
import { withPlainOtaJson } from './plain-ota-json.ts'

/**
 * Hides excluded paths, and normalises links and `ota.json`. Everything that packs a user's folder
 * reads it through the returned disk, so that all get the same digest. The folder is not changed.
 */
export async function viewInput(
  source: Disk,
  folder: string,
  patterns: readonly string[] = []
): Promise<Exclusions> {
  const { disk, excluded } = await applyExclusions(source, folder, patterns)
  return { disk: withPlainOtaJson(withPlainLinks(disk, folder), folder), excluded }
}
