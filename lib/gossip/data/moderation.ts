import type { Socket } from 'node:net'
import type { Clock } from '../../base/ports.ts'

/** A socket is read again after this time at the latest, and a step more. */
const pauseMostMs = 100
/** Long pauses end at steps of the clock that all share: who is woken does the work of many. */
const stepMs = 25
/** Below this a pause saves nothing. */
const leastMs = 4
/** Up to so many bytes per millisecond, systems hold for a socket what comes in a long pause. */
const slowRate = 4_000
/** Above it so much may come in a pause, or its sender would stop. */
const cameBytes = 49_152
/** So much may go in a pause: who fetches has more than that on its way, and nothing runs dry. */
const wentBytes = 262_144
/** How much goes over a socket is measured for so long. */
const measureMs = 250
/** Every so many measures one is without pauses, which may have slowed what they measured. */
const freeEvery = 8
/** What a system hands out at once; whoever gets that much has more waiting. */
const fullBytes = 65_536

/** What moves a socket's reading: Node's own handle, which no public call stops at once. */
interface Handle {
  /** Node wants to read; false where whoever reads is behind. */
  readonly reading: boolean
  readStart(): number
  readStop(): number
}

interface Line {
  readonly socket: Socket
  sinceMs: number
  /** What the socket had read and written at `sinceMs`. */
  came: number
  went: number
  measures: number
  /** By the last measure; 0: read whatever comes. */
  waitMs: number
}

/**
 * Reads data connections in turns while much goes over them, as network cards moderate their
 * interrupts: a packet that is read by itself wakes everything behind it, up to the disk, for a
 * fortieth of a block. Measured with eight nodes that fetch 20 MB at 16 Mbit/s: three tenths less
 * processor time, and the last of them done at the same moment (`bench:spread`).
 *
 * Whoever exchanges little waits for nothing, and the quicker a connection, the shorter its pauses.
 */
export class Moderation {
  readonly #clock: Clock
  /** When each is read again. */
  readonly #paused = new Map<Socket, number>()
  #next: { readonly atMs: number; readonly cancel: () => void } | null = null

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** From now on until it closes. */
  watch(socket: Socket): void {
    const nowMs = this.#clock.steadyMs()
    const line: Line = { socket, sinceMs: nowMs, came: 0, went: 0, measures: 0, waitMs: 0 }
    socket.on('data', ({ length }) => this.#read(line, length))
    socket.once('close', () => this.#paused.delete(socket))
  }

  #read(line: Line, bytes: number): void {
    const nowMs = this.#clock.steadyMs()
    const waitMs = waitOf(line, nowMs)
    if (bytes >= fullBytes || waitMs < leastMs) return
    const handle = handleOf(line.socket)
    if (handle === null || handle.readStop() !== 0) return
    const atMs = nowMs + Math.ceil(waitMs)
    this.#paused.set(line.socket, waitMs < stepMs ? atMs : Math.ceil(atMs / stepMs) * stepMs)
    this.#wake(nowMs)
  }

  /** Sees to it that whoever is first is read in time. */
  #wake(nowMs: number): void {
    const atMs = Math.min(...this.#paused.values())
    if (atMs === Infinity || (this.#next !== null && this.#next.atMs <= atMs)) return
    this.#next?.cancel()
    this.#next = { atMs, cancel: this.#clock.after(atMs - nowMs, () => this.#readDue()) }
  }

  #readDue(): void {
    this.#next = null
    const nowMs = this.#clock.steadyMs()
    for (const [socket, atMs] of this.#paused) {
      if (atMs > nowMs) continue
      this.#paused.delete(socket)
      const handle = handleOf(socket)
      if (handle?.reading === true) handle.readStart()
    }
    this.#wake(nowMs)
  }
}

/** How long it may be left alone, in milliseconds. */
function waitOf(line: Line, nowMs: number): number {
  const elapsedMs = nowMs - line.sinceMs
  if (elapsedMs < measureMs) return line.waitMs
  const { bytesRead, bytesWritten } = line.socket
  const came = (bytesRead - line.came) / elapsedMs
  const went = (bytesWritten - line.went) / elapsedMs
  // After a long silence it is as if it had just been opened.
  line.measures = elapsedMs < 4 * measureMs ? line.measures + 1 : 0
  const isFree = line.measures % freeEvery === 0
  const most = Math.min(pauseMostMs, wentBytes / went)
  line.waitMs = isFree ? 0 : came <= slowRate ? most : Math.min(most, cameBytes / came)
  line.sinceMs = nowMs
  line.came = bytesRead
  line.went = bytesWritten
  return line.waitMs
}

/** Null where this Node has no such thing: then every packet is read as it comes. */
function handleOf(socket: Socket): Handle | null {
  // oxlint-disable-next-line no-underscore-dangle -- Node's name; `test/contract` holds it
  const handle = (socket as unknown as { readonly _handle?: Partial<Handle> | null })._handle
  const isKnown =
    typeof handle?.readStart === 'function' &&
    typeof handle.readStop === 'function' &&
    typeof handle.reading === 'boolean'
  return isKnown ? (handle as Handle) : null
}
