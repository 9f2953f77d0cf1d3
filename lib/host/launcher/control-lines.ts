/**
 * Splits a control stream into sd_notify-style `KEY=VALUE` lines, for the launcher and the shadow.
 * The input is untrusted: nothing here throws, and memory is bounded.
 */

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
