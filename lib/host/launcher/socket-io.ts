/** Socket reads and writes that avoid the allocations of Node's streams where they can. */
import { readSync, writeSync } from 'node:fs'
import { Socket, type OnReadOpts, type SocketConstructorOpts } from 'node:net'
import { bestEffort } from '../system/system-errors.ts'

type WithHandle = Socket & { _handle?: { fd?: number } | null }

const readBytes = 65_536
/** Asking the handle is a native call. An entry is valid while its socket is writable. */
const descriptors = new WeakMap<Socket, number>()
let readBuffer: Buffer | undefined

/** The options of a socket. All share one buffer, so `bytes` is valid only in the call. */
function sharedReads(
  onData: (bytes: Buffer) => void,
  allowHalfOpen: boolean
): SocketConstructorOpts & { onread: OnReadOpts } {
  const buffer = (readBuffer ??= Buffer.allocUnsafe(readBytes))
  const callback = (length: number): boolean => {
    onData(buffer.subarray(0, length))
    return true
  }
  return { allowHalfOpen, onread: { buffer, callback } }
}

/** A connection to the app. The bytes passed to `onData` are valid only in the call. */
export class AppSocket extends Socket {
  readonly #onData: (bytes: Buffer) => void

  constructor(onData: (bytes: Buffer) => void, allowHalfOpen: boolean) {
    super(sharedReads(onData, allowHalfOpen))
    this.#onData = onData
    this.setNoDelay(true)
  }

  /** An app may answer an upload early and close. The failed write must not discard that answer. */
  override _destroy(error: Error | null, callback: (error?: Error | null) => void): void {
    const fd = descriptorOf(this)
    if (error !== null && fd >= 0) {
      bestEffort(() => {
        const buffer = Buffer.allocUnsafe(readBytes)
        for (let length; (length = readSync(fd, buffer)) > 0;) {
          this.#onData(buffer.subarray(0, length))
        }
      })
    }
    super['_destroy'](error, callback)
  }
}

/**
 * Takes over a socket that was accepted paused, so that it reads into the shared buffer. Node has
 * that option only for sockets that it did not accept itself.
 */
export function withSharedReads(accepted: WithHandle, onData: (bytes: Buffer) => void): Socket {
  const handle = accepted['_handle']
  accepted['_handle'] = null
  accepted.destroy()
  return new Socket(Object.assign(sharedReads(onData, true), { handle }))
}

function rememberDescriptor(socket: Socket): number {
  const fd = descriptorOf(socket)
  if (fd >= 0) descriptors.set(socket, fd)
  return fd
}

function descriptorOf(socket: WithHandle): number {
  return socket['_handle']?.fd ?? -1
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

function tryWrite(socket: Socket, data: Buffer | string): number {
  if (!socket.writable || socket.connecting || socket.writableLength > 0) return 0
  const fd = descriptors.get(socket) ?? rememberDescriptor(socket)
  if (fd < 0) return 0
  try {
    return typeof data === 'string' ? writeSync(fd, data, null, 'latin1') : writeSync(fd, data)
  } catch {
    // The socket is full or broken. The stream then waits or reports the error.
    return 0
  }
}
