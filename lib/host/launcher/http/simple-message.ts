/**
 * Reads the most common form of message without llhttp, whose callbacks cost several times more.
 * It accepts a strict subset of what llhttp does, and leaves everything else to it.
 */
import type { Head } from './head.ts'

/** The pattern of a word in any case. The `i` flag would also apply to the start line. */
function anyCase(pattern: string): string {
  return pattern.replaceAll(/[a-z]/g, (letter) => `[${letter}${letter.toUpperCase()}]`)
}

const value = String.raw`[!-~][ -~]*(?<! )\r\n`
const hopOrFraming = '(?:proxy-)?connection|keep-alive|content-length|transfer-encoding|upgrade'
const plainLines = String.raw`(?:(?!(?:${anyCase(hopOrFraming)}):)[\w-]+: ${value})*`
const hopLine = String.raw`${anyCase('connection: keep-alive')}\r\n|${anyCase('keep-alive')}: ${value}`
const lengthLine = String.raw`${anyCase('content-length')}: (\d{1,4})\r\n`
const section = `(${plainLines}(?:${lengthLine}${plainLines})?)`
/** Captures 3 to 7: a section and its length, the hop-by-hop lines, another section and length. */
const fields = String.raw`\r\n${section}(?:((?:${hopLine})+)${section})?\r\n`
const forms = {
  REQUEST: new RegExp(String.raw`^(GET|POST|PUT|PATCH|DELETE) (/[!-~]*) HTTP/1\.1${fields}`),
  RESPONSE: new RegExp(String.raw`^HTTP/1\.1 (?!204|304)([2-5]\d\d) ([!-~][ -~]*)${fields}`)
}

/** A whole message. Its headers are split only on demand. */
export class SimpleMessage implements Head {
  readonly isHttp11 = true
  readonly isUpgrade = false
  readonly keepAlive = true
  readonly method: string
  readonly url: string
  readonly status: number
  readonly reason: string
  /** The value of `Content-Length`. */
  readonly length: string | null
  /** As Latin-1. */
  readonly body: string
  readonly #match: RegExpExecArray

  constructor(isRequest: boolean, match: RegExpExecArray, body: string) {
    const first = match[1] ?? ''
    const second = match[2] ?? ''
    this.method = isRequest ? first : ''
    this.url = isRequest ? second : ''
    this.status = isRequest ? 0 : decimal(first)
    this.reason = isRequest ? '' : second
    this.length = match[4] ?? match[7] ?? null
    this.body = body
    this.#match = match
  }

  /** The lines of `Connection` and `Keep-Alive`. */
  get hopLines(): string {
    return this.#match[5] ?? ''
  }

  /** All other header lines. */
  get lines(): string {
    return (this.#match[3] ?? '') + (this.#match[6] ?? '')
  }

  get headers(): readonly string[] {
    const text = this.#match[0]
    const headers: string[] = []
    for (let at = text.indexOf('\n') + 1; text[at] !== '\r';) {
      const colon = text.indexOf(':', at)
      const end = text.indexOf('\r', colon)
      headers.push(text.slice(at, colon), text.slice(colon + 2, end))
      at = end + 2
    }
    return headers
  }
}

/** Null unless the text is exactly one HTTP/1.1 message that keeps the connection open. */
export function parseSimple(type: keyof typeof forms, text: string): SimpleMessage | null {
  const isRequest = type === 'REQUEST'
  const match = (isRequest ? forms.REQUEST : forms.RESPONSE).exec(text)
  if (match === null || (match[4] !== undefined && match[7] !== undefined)) return null
  const length = match[4] ?? match[7]
  if (length === undefined && !isRequest) return null
  const headBytes = match[0].length
  if (text.length - headBytes !== decimal(length ?? '')) return null
  return new SimpleMessage(isRequest, match, text.slice(headBytes))
}

/** `Number` calls into the runtime for each new string. */
function decimal(digits: string): number {
  let number = 0
  for (let index = 0; index < digits.length; index++)
    number = 10 * number + digits.charCodeAt(index) - 0x30
  return number
}
