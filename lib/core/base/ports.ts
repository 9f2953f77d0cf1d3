/** Interfaces for injected I/O. The host and the simulator each implement them. */
import type { Bytes } from './bytes.ts'
import type { Facts } from './errors.ts'

export interface Clock {
  /** If positive, the system clock is known to be behind, and `wallMs` is only a lower bound. */
  readonly behindMs?: number
  /** Unix time in milliseconds; may jump. Read once per step and passed along. */
  wallMs(): number
  /** Monotonic milliseconds since an arbitrary start. */
  steadyMs(): number
  /** Calls `fn` once after `delayMs` (≥ 0). Returns an idempotent cancel function. */
  after(delayMs: number, fn: () => void): () => void
}

/** Randomness for timers, peer selection and keys. Rollout order and arms use hashes instead. */
export interface Random {
  /** Uniform in [0, 1). */
  next(): number
  /** Fills the array with cryptographically secure bytes and returns it. */
  fill(bytes: Bytes): Bytes
}

/**
 * Files by path; `/` separates. Every method rejects with `OtaError`: `NO_SPACE`, `NO_PERMISSION`
 * or `INTERNAL` with the cause. A missing file is a value, not an error.
 */
export interface Disk {
  /** There are no executable bits, links may be refused, and fewer names are allowed. */
  readonly isWindows?: boolean
  /**
   * The whole file, or null if there is none. Pass `bytesMax` for a path that a user chose: more
   * data throws `OVER_LIMIT`, and an unused pipe does not block forever.
   */
  read(path: string, bytesMax?: number): Promise<Bytes | null>
  /**
   * Reads `size` bytes at `offset`, or fewer at the end of the file. An implementation may read
   * into the buffer `into`, which must have that size.
   */
  readAt(path: string, offset: number, size: number, into?: Bytes): Promise<Bytes>
  /** Names in a folder in byte order; empty if there is no such folder. */
  list(path: string): Promise<readonly string[]>
  stat(path: string): Promise<Stat | null>
  /** Target of a symbolic link, as written. */
  readLink(path: string): Promise<string>
  /** Replaces the file atomically: temporary file, fsync, rename, fsync of the folder. */
  writeDurable(path: string, bytes: Bytes): Promise<void>
  /** Creates a file that must not exist (never through a link), writes, fsyncs, sets its mode. */
  create(path: string, bytes: Bytes, mode: number): Promise<void>
  /** Appends at the known end and fsyncs. */
  append(path: string, bytes: Bytes): Promise<void>
  truncate(path: string, size: number): Promise<void>
  makeFolder(path: string, mode?: number): Promise<void>
  makeLink(path: string, target: string): Promise<void>
  /**
   * Copies a verified file by reflink, by hard link if it is read-only with the same mode, or else
   * by a full copy.
   */
  clone(path: string, from: string, mode: number): Promise<void>
  chmod(path: string, mode: number): Promise<void>
  rename(from: string, to: string): Promise<void>
  /** Removes a file or folder recursively. A missing path is not an error. */
  remove(path: string): Promise<void>
  syncFolder(path: string): Promise<void>
  freeBytes(path: string): Promise<number>
}

export interface Stat {
  readonly type: 'file' | 'folder' | 'link' | 'other'
  readonly size: number
  /** Permission bits, set-id bits included. */
  readonly mode: number
  /** Whether the file is packed as executable, if something other than its mode decides that. */
  readonly exec?: boolean
  /** If present, the file at this path has the same content whenever it has this stamp. */
  readonly stamp?: string | undefined
}

/** A structured logger. Events are turned into text only for display. */
export interface Log {
  (event: string, facts?: Facts): void
}
