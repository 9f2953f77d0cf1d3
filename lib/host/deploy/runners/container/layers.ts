/** Builds and collects the metadata layers of installed images. */
import { join } from 'node:path'
import { isOtaError } from '../../../../core/base/errors.ts'
import { missingForContainers } from '../../../container/check.ts'
import { layersFolder } from '../../../container/job.ts'
import { useLayer } from '../../../container/layer.ts'
import { removeAbandoned, removeDeep } from '../../../container/remove.ts'
import { onDisk } from '../../../system/system-errors.ts'
import type { Installation, Site } from '../../spec/installation.ts'

/** Done ahead, so that it is no part of a handover's pause. */
export async function buildLayer({ home, spec }: Installation): Promise<void> {
  // The check of the release's requirements reports what the host lacks, with the remedy.
  if ((await missingForContainers()) !== null) return
  try {
    const build = async (): Promise<void> => (await useLayer(home.path, spec.release)).close()
    await onDisk('prepare the image in', layersFolder(home.path), build)
  } catch (error) {
    if (!isOtaError(error, 'HOST_UNSUPPORTED')) throw error
  }
}

/** Also removes the container of a release command that has outlived its daemon. */
export async function collectLayers({ disk, home }: Site, keep: readonly string[]): Promise<void> {
  const folder = layersFolder(home.path)
  if ((await disk.stat(folder)) === null) return
  await onDisk('clean', folder, async () => await removeAbandoned(home.path))
  for (const release of await disk.list(folder)) {
    if (!keep.includes(release)) await removeDeep(join(folder, release))
  }
}
