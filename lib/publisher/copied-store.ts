/** Hypercore storage records its location in a device file, and refuses to open as a copy. */
import type { Disk } from '../core/base/ports.ts'

const deviceFile = (folder: string): string => `${folder}/cores/CORESTORE`

/** Whether the store was copied or restored. Works while another process has it open. */
export async function isCopiedStore(disk: Disk, folder: string): Promise<boolean> {
  // The file is empty while another process creates the store.
  if (((await disk.stat(deviceFile(folder)))?.size ?? 0) === 0) return false
  const { default: DeviceFile } = await import('device-file')
  // An unreadable file is reported when the store is opened.
  return !(await DeviceFile.validate(deviceFile(folder)).catch(() => true))
}

/** Lets a copy open in its new location. The caller must prevent appends to outdated feeds. */
export async function adoptCopiedStore(disk: Disk, folder: string): Promise<void> {
  await disk.remove(deviceFile(folder))
}
