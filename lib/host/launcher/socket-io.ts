/** Socket reads and writes that avoid the allocations of Node's streams where they can. */
import { writeSync } from 'node:fs'
import type { OnReadOpts, Socket } from 'node:net'

let readBuffer: Buffer | undefined

/** The `onread` option for a socket. All share one buffer, so `bytes` is valid only in the call. */
export function sharedReads(onData: (bytes: Buffer) => void): OnReadOpts {
  const buffer = (readBuffer ??= Buffer.allocUnsafe(65_536))
  const callback = (length: number): boolean => {
    onData(buffer.subarray(0, length))
    return true
  }
  return { buffer, callback }
}

/**
 * Like `socket.write`, but passes bytes or Latin-1 text straight to the kernel if nothing is queued.
 * The remainder is copied, so the caller can reuse its buffer.
 */
export function writeNow(socket: Socket, data: Buffer | string): boolean {
  const written = tryWrite(socket, data)
  if (written === data.length) return true
  if (typeof data === 'string') return socket.write(data.slice(written), 'latin1')
  return socket.write(Buffer.from(data.subarray(written)))
}

function tryWrite(
  socket: Socket & { _handle?: { fd?: number } | null },
  data: Buffer | string
): number {
  if (!socket.writable || socket.connecting || socket.writableLength > 0) return 0
  const fd = socket['_handle']?.fd ?? -1
  if (fd < 0) return 0
  try {
    return typeof data === 'string' ? writeSync(fd, data, null, 'latin1') : writeSync(fd, data)
  } catch {
    // The socket is full or broken. The stream then waits or reports the error.
    return 0
  }
}
