/** Repairs the small files that accompany an installed release and its state. */
import { equal } from '../../../core/base/bytes.ts'
import { attempt, isOtaError } from '../../../core/base/errors.ts'
import type { Disk, Log } from '../../../core/base/ports.ts'
import { decodeParams, encodeParams } from '../../../core/records/ota-json/params.ts'
import { readSignedParams, writeParams } from '../spec/params.ts'
import { readOtaJson, readRunSpec } from '../spec/runspec.ts'
import type { Home } from '../home/home.ts'
import { isGen } from '../../system/persist-disk.ts'
import { setAside } from './set-aside.ts'

/** Null if reading fails for any reason but a newer format. */
async function unlessDamaged<T>(reading: Promise<T>): Promise<T | null> {
  try {
    return await reading
  } catch (error) {
    if (!isOtaError(error) || error.code === 'JOURNAL_NEWER') throw error
    return null
  }
}

export async function hasRunSpec(disk: Disk, home: Home, release: string): Promise<boolean> {
  return (await unlessDamaged(readRunSpec(disk, home.runSpec(release))))?.release === release
}

/** Writes a release's parameters again if they are missing, invalid or not the signed ones. */
export async function restoreParams(
  disk: Disk,
  log: Log,
  home: Home,
  release: string
): Promise<void> {
  const ota = await readOtaJson(disk, home.tree(release))
  if (ota.params.size === 0) return
  const path = home.params(release)
  const stored = await disk.read(path)
  // Versions before 0.34.0 stored the previous release's values for a release that sets none.
  const source = (await readSignedParams(disk, home, release)) ?? stored
  const values = attempt(() => encodeParams(decodeParams(source, ota.params)), 'BAD_TREE')
  if (stored !== null && !isOtaError(values) && equal(stored, values)) {
    return await disk.chmod(path, 0o444)
  }
  await setAside(disk, home.path, path)
  await writeParams(disk, home, { release, ota })
  const text = 'rebuilt from the release'
  log('file-repaired', { path, text })
}

/** Unreadable metadata would fail every upgrade. A generation without any is never removed. */
export async function dropDamagedMetadata(disk: Disk, log: Log, home: Home): Promise<void> {
  for (const gen of (await disk.list(home.gens.folder)).filter(isGen)) {
    const error = await home.gens.metaOf(gen).catch((cause: unknown) => cause)
    if (!isOtaError(error, 'JOURNAL_DAMAGED')) continue
    const path = home.gens.metaPath(gen)
    await setAside(disk, home.path, path)
    log('file-repaired', { path, text: 'moved to damaged/; the app data is kept' })
  }
}
