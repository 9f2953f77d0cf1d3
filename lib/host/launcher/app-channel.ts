import type { Socket } from 'node:net'
import {
  applyAppMessage,
  shouldForward,
  emptyAppReport,
  parseAppMessage,
  type AppMessage,
  type AppReport
} from './app-messages.ts'
import { ControlLines, lineBytesMax } from './control-lines.ts'

export interface ChannelOptions {
  /** The watchdog fires after twice this time; 0 disables it. */
  readonly watchdogMs: number
  readonly onMessage: (message: AppMessage) => void
  /** Called once each time the watchdog expires. */
  readonly onWatchdog: () => void
  /** Called once when the app closes the stream or exits. */
  readonly onClosed: () => void
}

/** Sending fails once this much is unread by the app. */
const unreadBytesMax = 64 * 1_024

/**
 * The launcher's end of an app's control stream. The reported state and the watchdog survive daemon
 * restarts.
 */
export class AppChannel {
  readonly #socket: Socket
  readonly #options: ChannelOptions
  readonly #lines = new ControlLines()
  #report: AppReport = emptyAppReport
  #timer: NodeJS.Timeout | null = null
  #expiry: NodeJS.Immediate | undefined
  #open = true

  constructor(socket: Socket, options: ChannelOptions) {
    this.#socket = socket
    this.#options = options
    socket.on('data', (bytes: Buffer) => this.#onData(bytes))
    // The exit is reported separately.
    socket.on('error', () => socket.destroy())
    socket.on('close', () => this.#ended())
    socket.on('end', () => this.#ended())
  }

  get report(): AppReport {
    return this.#report
  }

  get isOpen(): boolean {
    return this.#open
  }

  /** Count of overlong, rate-limited and malformed lines. */
  get dropped(): number {
    return this.#lines.dropped
  }

  /** Returns false if the stream is closed or full. */
  send(line: string): boolean {
    if (!this.#open || !this.#socket.writable) return false
    if (this.#socket.writableLength > unreadBytesMax) return false
    this.#socket.write(line + '\n')
    return true
  }

  close(): void {
    this.#open = false
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#timer = null
    clearImmediate(this.#expiry)
    this.#socket.destroy()
  }

  #onData(bytes: Buffer): void {
    for (const line of this.#lines.push(bytes, performance.now())) {
      const message = parseAppMessage(line)
      if (message === null) continue
      const before = this.#report
      this.#report = applyAppMessage(before, message)
      if (message.tag === 'ready' || message.tag === 'watchdog') this.#resetWatchdog()
      if (shouldForward(before, message)) this.#options.onMessage(message)
    }
  }

  /** The watchdog starts at READY or the first ping, not at process start. */
  #resetWatchdog(): void {
    const { watchdogMs, onWatchdog } = this.#options
    if (watchdogMs <= 0 || !this.#open) return
    clearImmediate(this.#expiry)
    // Timers run before reads, so after a stall of the launcher a ping may still be unread.
    const expire = (): void => void (this.#expiry = setImmediate(onWatchdog))
    if (this.#timer === null) this.#timer = setTimeout(expire, 2 * watchdogMs).unref()
    else this.#timer.refresh()
  }

  #ended(): void {
    if (!this.#open) return
    this.#open = false
    this.#options.onClosed()
  }
}

/** Whether `line` is a single well-formed command within the length limit. */
export function isSendable(line: string): boolean {
  return Buffer.byteLength(line) <= lineBytesMax && /^OTA=[a-z-]+(?::[^\p{Cc}]*)?$/u.test(line)
}
