import type { Disk } from '../../../core/base/ports.ts'

/** Points a symbolic link at `target`, so that it exists at every moment. */
export async function replaceLink(
  disk: Disk,
  path: string,
  target: string,
  temporary: string
): Promise<void> {
  await disk.remove(temporary)
  await disk.makeLink(temporary, target)
  await disk.rename(temporary, path)
}
