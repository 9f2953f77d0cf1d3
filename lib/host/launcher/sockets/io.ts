/**
 * Socket reads, batched writes and a list of open requests, written to allocate as little as possible
 * for each request.
 */
import { readSync, writeSync } from 'node:fs'
import { Socket, type SocketConstructorOpts } from 'node:net'
import { bestEffort } from '../../system/system-errors.ts'

/** Bytes, or a few of them as Latin-1 text, which is cheaper to make, match and keep. */
export type Chunk = Buffer | string

type WithHandle = Socket & { _handle?: { fd?: number } | null }
/** Node's types omit the method behind `toString('latin1')`. */
type ReadBuffer = Buffer & { latin1Slice(start: number, end: number): string }

const readBytes = 65_536
const textBytesMax = 4_096
let readBuffer: ReadBuffer | undefined

export function bytesOf(chunk: Chunk): Buffer {
  return typeof chunk === 'string' ? Buffer.from(chunk, 'latin1') : chunk
}

/** What follows `offset`, in a form that outlasts the next read. */
export function keptFrom(chunk: Chunk, offset: number): Chunk {
  return typeof chunk === 'string' ? chunk.slice(offset) : Buffer.from(chunk.subarray(offset))
}

/** All of these share one read buffer, so a `Buffer` passed to `onData` is valid only in the call. */
export class ProxySocket extends Socket {
  /** Asking the handle is a native call. Valid while the socket is writable. */
  #fd = -1

  constructor(onData: (chunk: Chunk) => void, options: SocketConstructorOpts) {
    const buffer = (readBuffer ??= Buffer.allocUnsafe(readBytes) as ReadBuffer)
    const callback = (length: number): boolean => {
      onData(length <= textBytesMax ? buffer.latin1Slice(0, length) : buffer.subarray(0, length))
      return true
    }
    // Node's types list `onread` only for `connect`.
    const withReads = { ...options, onread: { buffer, callback } }
    super(withReads)
  }

  /**
   * Like `write`, but passes the chunk straight to the kernel if nothing is queued. The remainder is
   * copied, so the caller can reuse its buffer.
   */
  writeNow(chunk: Chunk): boolean {
    const written = this.#tryWrite(chunk)
    return written === chunk.length || this.write(keptFrom(chunk, written), 'latin1')
  }

  #tryWrite(chunk: Chunk): number {
    if (!this.writable || this.connecting || this.writableLength > 0) return 0
    if (this.#fd < 0) this.#fd = descriptorOf(this)
    const fd = this.#fd
    if (fd < 0) return 0
    try {
      return typeof chunk === 'string' ? writeSync(fd, chunk, null, 'latin1') : writeSync(fd, chunk)
    } catch {
      // The socket is full or broken. The stream then waits or reports the error.
      return 0
    }
  }
}

/** A connection to the app. */
export class AppSocket extends ProxySocket {
  readonly #onData: (chunk: Chunk) => void

  constructor(onData: (chunk: Chunk) => void, allowHalfOpen: boolean) {
    super(onData, { allowHalfOpen })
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
 * Takes over a socket that was accepted paused, and leaves it paused. Node reads into a shared
 * buffer only for sockets that it did not accept itself.
 */
export function withSharedReads(accepted: WithHandle, onData: (chunk: Chunk) => void): ProxySocket {
  const options = { allowHalfOpen: true, pauseOnCreate: true, handle: accepted['_handle'] }
  accepted['_handle'] = null
  accepted.destroy()
  return new ProxySocket(onData, options as SocketConstructorOpts)
}

function descriptorOf(socket: WithHandle): number {
  return socket['_handle']?.fd ?? -1
}

interface Flushable {
  flush(): void
}

let pending: Flushable[] = []
let isOpen = false
let startMs = 0

/**
 * Calls `flush` once all sockets that are ready have been read. Writes that leave together wake
 * their receiver once, and parsing is not interrupted by a context switch after each message.
 */
export function flushSoon(item: Flushable): void {
  if (pending.push(item) > 1) return
  setImmediate(flushAll)
  isOpen = true
  startMs = performance.now()
}

/** Like `performance.now()`, but it stands still while a batch is read or written. */
export function batchTimeMs(): number {
  return isOpen ? startMs : performance.now()
}

function flushAll(): void {
  const batch = pending
  pending = []
  startMs = performance.now()
  for (const item of batch) item.flush()
  isOpen = pending.length > 0
}

/** An item that knows its place in an `ActiveList`; -1 while it is in none. */
export interface Listed {
  index: number
}

/**
 * An unordered set of short-lived items. A `Set` that changes with each request keeps rebuilding
 * its table, and the old tables keep finished requests alive until a full garbage collection.
 */
export class ActiveList<T extends Listed> {
  readonly #items: T[] = []

  get size(): number {
    return this.#items.length
  }

  /** A copy, so that items can be deleted during a loop. */
  get items(): readonly T[] {
    return [...this.#items]
  }

  add(item: T): void {
    item.index = this.#items.push(item) - 1
  }

  /** False if it was not in the list. */
  delete(item: T): boolean {
    const { index } = item
    if (index < 0) return false
    const last = this.#items.pop() ?? item
    if (last !== item) this.#items[index] = last
    last.index = index
    item.index = -1
    return true
  }
}
