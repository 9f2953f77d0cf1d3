import type { Socket } from 'node:net'
import type { Clock } from '../../../core/base/ports.ts'

/** Longest pause, before rounding up to `stepMs`. */
const maxPauseMs = 100
/** Long pauses end on multiples of this, so that one wake-up serves many sockets. */
const stepMs = 25
/** Shorter pauses save nothing. */
const minPauseMs = 4
/** Up to this many bytes per millisecond, the kernel can buffer a full-length pause. */
const slowRate = 4_000
/** At higher rates, at most this much may arrive per pause, or the sender would stall. */
const maxReceivedPerPause = 49_152
/** Bytes sent per pause. Downloaders request more than this ahead, so uploads do not stall. */
const maxSentPerPause = 262_144
/** Length of one throughput measurement. */
const measureMs = 250
/** Every nth measurement runs without pauses, since pausing may lower the measured rate. */
const probeEvery = 8
/** A read of this size means that more data is waiting. */
const fullReadBytes = 65_536

/** Node's internal socket handle. No public API stops reading immediately. */
interface Handle {
  /** False while the consumer applies back-pressure. */
  readonly reading: boolean
  readStart(): number
  readStop(): number
}

interface SocketState {
  readonly socket: Socket
  sinceMs: number
  /** The socket's byte counters at `sinceMs`. */
  bytesRead: number
  bytesWritten: number
  measures: number
  /** Pause length from the last measurement. 0 disables pausing. */
  waitMs: number
}

/**
 * Batches reads on busy data connections by pausing them briefly, like interrupt moderation in a
 * network card. Otherwise each packet, a fortieth of a block, wakes the whole pipeline. With eight
 * nodes fetching 20 MB at 16 Mbit/s this saves 30% CPU and takes no longer (`npm run bench -- spread`).
 *
 * Quiet connections are not paused, and faster connections get shorter pauses.
 */
export class ReadCoalescer {
  readonly #clock: Clock
  /** Resume time of each paused socket. */
  readonly #paused = new Map<Socket, number>()
  #timer: { readonly atMs: number; readonly cancel: () => void } | null = null

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Coalesces reads on a socket until it closes. */
  watch(socket: Socket): void {
    const nowMs = this.#clock.steadyMs()
    const state: SocketState = {
      socket,
      sinceMs: nowMs,
      bytesRead: 0,
      bytesWritten: 0,
      measures: 0,
      waitMs: 0
    }
    socket.on('data', ({ length }) => this.#onData(state, length))
    socket.once('close', () => this.#paused.delete(socket))
  }

  #onData(state: SocketState, bytes: number): void {
    const nowMs = this.#clock.steadyMs()
    const waitMs = pauseLength(state, nowMs)
    if (bytes >= fullReadBytes || waitMs < minPauseMs) return
    const handle = getHandle(state.socket)
    if (handle === null || handle.readStop() !== 0) return
    const atMs = nowMs + Math.ceil(waitMs)
    this.#paused.set(state.socket, waitMs < stepMs ? atMs : Math.ceil(atMs / stepMs) * stepMs)
    this.#scheduleResume(nowMs)
  }

  /** Sets the timer for the earliest resume time. */
  #scheduleResume(nowMs: number): void {
    const atMs = Math.min(...this.#paused.values())
    if (atMs === Infinity || (this.#timer !== null && this.#timer.atMs <= atMs)) return
    this.#timer?.cancel()
    this.#timer = { atMs, cancel: this.#clock.after(atMs - nowMs, () => this.#resumeDue()) }
  }

  #resumeDue(): void {
    this.#timer = null
    const nowMs = this.#clock.steadyMs()
    for (const [socket, atMs] of this.#paused) {
      if (atMs > nowMs) continue
      this.#paused.delete(socket)
      const handle = getHandle(socket)
      if (handle?.reading === true) handle.readStart()
    }
    this.#scheduleResume(nowMs)
  }
}

/** Updates the measurement if due and returns the pause length in milliseconds. */
function pauseLength(state: SocketState, nowMs: number): number {
  const elapsedMs = nowMs - state.sinceMs
  if (elapsedMs < measureMs) return state.waitMs
  const { bytesRead, bytesWritten } = state.socket
  const receiveRate = (bytesRead - state.bytesRead) / elapsedMs
  const sendRate = (bytesWritten - state.bytesWritten) / elapsedMs
  // After a long idle period, treat the socket as new.
  state.measures = elapsedMs < 4 * measureMs ? state.measures + 1 : 0
  const isProbe = state.measures % probeEvery === 0
  const limitMs = Math.min(maxPauseMs, maxSentPerPause / sendRate)
  state.waitMs = isProbe
    ? 0
    : receiveRate <= slowRate
      ? limitMs
      : Math.min(limitMs, maxReceivedPerPause / receiveRate)
  state.sinceMs = nowMs
  state.bytesRead = bytesRead
  state.bytesWritten = bytesWritten
  return state.waitMs
}

/** Returns null if this Node version has no such handle, which disables coalescing. */
function getHandle(socket: Socket): Handle | null {
  // oxlint-disable-next-line no-underscore-dangle -- Node's name; see the contract tests
  const handle = (socket as unknown as { readonly _handle?: Partial<Handle> | null })._handle
  const isSupported =
    typeof handle?.readStart === 'function' &&
    typeof handle.readStop === 'function' &&
    typeof handle.reading === 'boolean'
  return isSupported ? (handle as Handle) : null
}
