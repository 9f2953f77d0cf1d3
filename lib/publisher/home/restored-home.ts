/** Detects a moved or restored home, and records what it has yet to confirm with peers. */
import { alloc } from '../../core/base/bytes.ts'
import type { Disk } from '../../core/base/ports.ts'
import type { PublisherContext } from '../context.ts'

/** Outdated statements would reuse a sequence number, and an outdated feed would fork. */
type Part = 'statements' | 'feeds'

const markerPath = ({ paths }: PublisherContext, part: Part): string =>
  `${paths.home}/unsynced-${part}`

export async function isUnsynced(publisher: PublisherContext, part: Part): Promise<boolean> {
  return (await publisher.disk.stat(markerPath(publisher, part))) !== null
}

export async function markUnsynced(publisher: PublisherContext, part: Part): Promise<void> {
  await publisher.disk.writeDurable(markerPath(publisher, part), alloc(0))
}

export async function markSynced(publisher: PublisherContext, part: Part): Promise<void> {
  await publisher.disk.remove(markerPath(publisher, part))
}

/** Marks a restored home as unsynced and makes its store usable. Call before opening the store. */
export async function recoverRestoredHome(publisher: PublisherContext): Promise<void> {
  const { disk, paths } = publisher
  const isCopy = await isCopiedStore(disk, paths.store)
  if (!isCopy && !(await hasLostStore(publisher))) return
  await markUnsynced(publisher, 'statements')
  await markUnsynced(publisher, 'feeds')
  // This lets a copy open in its new location. The marker prevents appends to outdated feeds.
  if (isCopy) await disk.remove(deviceFile(paths.store))
  else await disk.makeFolder(`${paths.store}/cores`)
}

/** Whether the home has statements and a feed to write, but no store that holds the feed. */
async function hasLostStore({ disk, paths }: PublisherContext): Promise<boolean> {
  if ((await disk.stat(`${paths.store}/cores`)) !== null) return false
  const hasFeed = (await disk.list(paths.feeds)).length > 0
  return hasFeed && (await disk.list(`${paths.home}/trusted`)).length > 0
}

const deviceFile = (folder: string): string => `${folder}/cores/CORESTORE`

/** Whether the store was copied or restored. Works while another process has it open. */
async function isCopiedStore(disk: Disk, folder: string): Promise<boolean> {
  // The file is empty while another process creates the store.
  if (((await disk.stat(deviceFile(folder)))?.size ?? 0) === 0) return false
  const { default: DeviceFile } = await import('device-file')
  // An unreadable file is reported when the store is opened.
  return !(await DeviceFile.validate(deviceFile(folder)).catch(() => true))
}
