/** The control stream, on which an app reports its readiness, health and metrics to the launcher. */
import type { Socket } from 'node:net'
import { unreachable } from '../../../core/base/assert.ts'

// Splits a control stream into sd_notify-style `KEY=VALUE` lines, for the launcher and the shadow.
// The input is untrusted: nothing here throws, and memory is bounded.

/** Longer lines are dropped entirely. */
export const lineBytesMax = 4_096
/** Rate limit for all lines; metrics also have a lower limit. */
export const linesPerSecondMax = 200
export const metricsPerSecondMax = 10
/** Extra allowance for lifecycle lines, so that a flood cannot trigger the watchdog. */
export const urgentPerSecondMax = 50
const urgent: readonly string[] = [
  'READY',
  'STOPPING',
  'WATCHDOG',
  'OTA_STATE',
  'OTA_HEALTH',
  'OTA_PARAMS',
  'OTA_RESTARTED'
]
const secondMs = 1_000
const newline = 0x0a

export interface ControlLine {
  readonly key: string
  /** Control characters are stripped. */
  readonly value: string
}

/** `dropped` counts overlong, rate-limited and malformed lines. */
export class ControlLines {
  /** The incomplete line, at most `lineBytesMax` bytes. */
  #rest: Uint8Array[] = []
  #restBytes = 0
  /** True while discarding the rest of an overlong line. */
  #skipping = false
  #windowMs = -Infinity
  #lines = 0
  #metrics = 0
  #urgent = 0
  dropped = 0

  /** Consumes a chunk and returns its complete lines. `nowMs` is monotonic time. */
  push(bytes: Uint8Array, nowMs: number): readonly ControlLine[] {
    const found: ControlLine[] = []
    let from = 0
    for (;;) {
      const end = bytes.indexOf(newline, from)
      if (end < 0) break
      this.#buffer(bytes.subarray(from, end))
      const line = this.#takeLine(nowMs)
      if (line !== null) found.push(line)
      from = end + 1
    }
    this.#buffer(bytes.subarray(from))
    return found
  }

  #buffer(part: Uint8Array): void {
    if (this.#skipping || part.byteLength === 0) return
    this.#restBytes += part.byteLength
    if (this.#restBytes > lineBytesMax) {
      this.#skipping = true
      this.#rest = []
    } else this.#rest.push(part.slice())
  }

  #takeLine(nowMs: number): ControlLine | null {
    const whole = this.#skipping ? null : Buffer.concat(this.#rest)
    this.#rest = []
    this.#restBytes = 0
    this.#skipping = false
    if (whole?.byteLength === 0) return null
    const line = whole === null ? null : parseLine(whole)
    if (this.#mayPass(line, nowMs)) return line
    this.dropped++
    return null
  }

  /** Applies the rate limits. Malformed lines count too, since they cost as much to read. */
  #mayPass(line: ControlLine | null, nowMs: number): boolean {
    if (nowMs - this.#windowMs >= secondMs || nowMs < this.#windowMs) {
      this.#windowMs = nowMs
      this.#lines = 0
      this.#metrics = 0
      this.#urgent = 0
    }
    if (this.#lines >= linesPerSecondMax) {
      if (line === null || !urgent.includes(line.key)) return false
      this.#urgent++
      return this.#urgent <= urgentPerSecondMax
    }
    this.#lines++
    if (line === null) return false
    if (line.key !== 'OTA_METRIC') return true
    this.#metrics++
    return this.#metrics <= metricsPerSecondMax
  }
}

/** Parses a line without its newline; null for invalid UTF-8 or a missing key. */
export function parseLine(bytes: Uint8Array): ControlLine | null {
  const text = decodeUtf8(bytes)
  const [, key, value] = (text === null ? null : /^([A-Z0-9_]+)=(.*)$/su.exec(text)) ?? []
  if (key === undefined || value === undefined) return null
  return { key, value: value.replaceAll(/\p{Cc}/gu, '') }
}

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

function decodeUtf8(bytes: Uint8Array): string | null {
  try {
    return utf8.decode(bytes)
  } catch (error) {
    if (error instanceof TypeError) return null
    throw error
  }
}

/** The lifecycle state of a level 2 app. */
export type AppLifecycle = 'idle' | 'synced' | 'frozen' | 'primary' | 'released' | 'drained'

export type AppMessage =
  | { readonly tag: 'ready' | 'stopping' | 'watchdog' }
  | { readonly tag: 'status'; readonly text: string }
  | { readonly tag: 'state'; readonly state: AppLifecycle }
  /** A null `reason` means success. */
  | { readonly tag: 'health' | 'params' | 'restarted'; readonly reason: string | null }
  | { readonly tag: 'metric'; readonly name: string; readonly value: number }
  | { readonly tag: 'priority'; readonly value: number }
  | { readonly tag: 'supports'; readonly eras: readonly string[] }
  | { readonly tag: 'counter'; readonly name: string; readonly value: number }

/** Everything an app has reported so far; a new daemon reads it from the launcher. */
export interface AppReport {
  readonly ready: boolean
  readonly stopping: boolean
  readonly status: string
  readonly state: AppLifecycle | null
  /** The reported health problem, if any. */
  readonly bad: string | null
  readonly metrics: Readonly<Record<string, number>>
  readonly priority: number | null
  readonly supports: readonly string[]
  readonly counters: Readonly<Record<string, number>>
  /** Answer to the last new parameters. */
  readonly params: { readonly bad: string | null } | null
}

export const emptyAppReport: AppReport = {
  ready: false,
  stopping: false,
  status: '',
  state: null,
  bad: null,
  metrics: {},
  priority: null,
  supports: [],
  counters: {},
  params: null
}

const states: readonly AppLifecycle[] = [
  'idle',
  'synced',
  'frozen',
  'primary',
  'released',
  'drained'
]
const textMax = 256
const erasMax = 16
const namesMax = 64
const namePattern = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/

/** Returns null for unknown keys and invalid values. */
export function parseAppMessage({ key, value }: ControlLine): AppMessage | null {
  switch (key) {
    case 'READY':
      return value === '1' ? { tag: 'ready' } : null
    case 'STOPPING':
      return value === '1' ? { tag: 'stopping' } : null
    case 'WATCHDOG':
      return value === '1' ? { tag: 'watchdog' } : null
    case 'STATUS':
      return { tag: 'status', text: value.slice(0, textMax) }
    case 'OTA_STATE': {
      const state = states.find((known) => known === value)
      return state === undefined ? null : { tag: 'state', state }
    }
    case 'OTA_HEALTH':
      return parseResult('health', value)
    case 'OTA_PARAMS':
      return parseResult('params', value)
    case 'OTA_RESTARTED':
      return parseResult('restarted', value)
    case 'OTA_METRIC':
    case 'OTA_COUNTER':
      return parseNumeric(key, value)
    case 'OTA_PRIORITY': {
      const priority = /^\d{1,3}$/.test(value) ? Number(value) : Infinity
      return priority <= 100 ? { tag: 'priority', value: priority } : null
    }
    case 'OTA_SUPPORTS':
      return parseSupports(value)
    default:
      return null
  }
}

export function applyAppMessage(report: AppReport, message: AppMessage): AppReport {
  switch (message.tag) {
    case 'ready':
      return { ...report, ready: true }
    case 'stopping':
      return { ...report, stopping: true }
    case 'status':
      return { ...report, status: message.text }
    case 'state':
      return { ...report, state: message.state }
    case 'health':
      return { ...report, bad: message.reason }
    case 'params':
      return { ...report, params: { bad: message.reason } }
    case 'metric':
      return { ...report, metrics: withValue(report.metrics, message) }
    case 'counter':
      return { ...report, counters: withValue(report.counters, message) }
    case 'priority':
      return { ...report, priority: message.value }
    case 'supports':
      return { ...report, supports: message.eras }
    case 'restarted':
    case 'watchdog':
      return report
    default:
      return unreachable(message)
  }
}

/** Whether to push a message to the daemon; the rest is read on demand. */
function shouldForward(before: AppReport, message: AppMessage): boolean {
  switch (message.tag) {
    case 'state':
    case 'health':
    case 'params':
    case 'restarted':
    case 'metric':
      return true
    case 'ready':
      return !before.ready
    case 'stopping':
      return !before.stopping
    case 'priority':
      return before.priority !== message.value
    case 'counter':
    case 'status':
    case 'supports':
    case 'watchdog':
      return false
    default:
      return unreachable(message)
  }
}

function parseResult(tag: 'health' | 'params' | 'restarted', value: string): AppMessage | null {
  if (value === 'ok') return { tag, reason: null }
  const [, reason] = /^bad(?::(.*))?$/su.exec(value) ?? [null]
  // An unknown value never counts as healthy.
  if (!value.startsWith('bad')) return null
  // oxlint-disable-next-line messages/no-matching -- These are the app's words.
  return { tag, reason: (reason ?? '').slice(0, textMax) }
}

function parseNumeric(key: 'OTA_METRIC' | 'OTA_COUNTER', text: string): AppMessage | null {
  const cut = text.indexOf(':')
  const name = text.slice(0, cut)
  const digits = text.slice(cut + 1)
  if (cut < 1 || !namePattern.test(name)) return null
  const isCounter = key === 'OTA_COUNTER'
  const pattern = isCounter ? /^\d{1,16}$/ : /^-?\d{1,18}(?:\.\d{1,18})?(?:e[+-]?\d{1,3})?$/i
  const value = pattern.test(digits) ? Number(digits) : Number.NaN
  if (!(isCounter ? Number.isSafeInteger(value) : Number.isFinite(value))) return null
  return { tag: isCounter ? 'counter' : 'metric', name, value }
}

function parseSupports(value: string): AppMessage | null {
  const eras = value === '' ? [] : value.split(',')
  const valid = eras.length <= erasMax && eras.every((era) => namePattern.test(era))
  return valid ? { tag: 'supports', eras: [...new Set(eras)] } : null
}

/** Ignores new names beyond `namesMax`. */
function withValue(
  values: Readonly<Record<string, number>>,
  { name, value }: { readonly name: string; readonly value: number }
): Readonly<Record<string, number>> {
  if (!Object.hasOwn(values, name) && Object.keys(values).length >= namesMax) return values
  return { ...values, [name]: value }
}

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
