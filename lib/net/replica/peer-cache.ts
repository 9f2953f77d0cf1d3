import { fromText, toText } from '../../core/base/bytes.ts'
import type { Disk, Log } from '../../core/base/ports.ts'
import { SerialQueue } from '../../core/base/queue.ts'
import type { PeerCacheStore } from '../gossip/discovery/peer-cache.ts'

/** Far more than 256 addresses need. A larger file is ignored. */
const bytesMax = 65_536

/**
 * Opens the cache of known peers, one `HOST:PORT#KEY` per line. Read and write errors are only
 * logged, because the node can start without it.
 */
export async function openPeerCache(disk: Disk, log: Log, path: string): Promise<PeerCacheStore> {
  const logError = (error: unknown): void => log('peers-file', { path, error: String(error) })
  const bytes = await disk.read(path).catch((error: unknown) => {
    logError(error)
    return null
  })
  const text = bytes === null || bytes.byteLength > bytesMax ? '' : toText(bytes)
  const queue = new SerialQueue()
  return {
    saved: text.split('\n').filter((line) => line !== ''),
    keep: (peers) => {
      const content = fromText(peers.map((peer) => `${peer}\n`).join(''))
      queue.run(() => disk.writeDurable(path, content)).catch(logError)
    }
  }
}
