/** Presents a build folder as the tree that is published. */
import { orNull } from '../base/errors.ts'
import { otaJsonBytesMax } from '../base/limits.ts'
import type { Disk } from '../base/ports.ts'
import { decodeOtaJson } from '../records/ota-json/decode.ts'
import { withSqliteFiles } from '../records/ota-json/state-sections.ts'
import type { OtaJson } from '../records/ota-json/types.ts'
import { applyExclusions, type Exclusions } from './exclude.ts'
import { withPlainLinks } from './symlink-rules.ts'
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
  const ota = await readValidOtaJson(source, folder)
  const { disk, excluded } = await applyExclusions(source, folder, [
    ...patterns,
    ...persistentPatterns(ota)
  ])
  const plain = withPlainOtaJson(withPlainLinks(disk, folder), folder)
  return {
    disk: ota?.image !== undefined && disk.isWindows === true ? withoutExecutables(plain) : plain,
    excluded
  }
}

/** An image keeps its modes in `image.json`, so Windows must not guess them. */
function withoutExecutables(disk: Disk): Disk {
  const stat: Disk['stat'] = async (path) => {
    const found = await disk.stat(path)
    return found && { ...found, exec: false }
  }
  return { ...disk, stat }
}

/** Nodes keep their own data at these paths, so a developer's local data is not published. */
function persistentPatterns(ota: OtaJson | null): readonly string[] {
  const { folders = [], files = [] } = ota?.persist ?? {}
  return [...folders, ...files.flatMap(withSqliteFiles)].map((item) => `/${item}`)
}

async function readValidOtaJson(disk: Disk, folder: string): Promise<OtaJson | null> {
  const path = `${folder}/ota.json`
  const found = await disk.stat(path)
  const bytes =
    found?.type === 'file' && found.size <= otaJsonBytesMax ? await disk.read(path) : null
  // Whoever reads the file for the release reports the error.
  return bytes && orNull(() => decodeOtaJson(bytes), 'BAD_TREE')
}
