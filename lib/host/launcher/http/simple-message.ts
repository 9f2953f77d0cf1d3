/**
 * Reads the most common form of message without llhttp, whose callbacks cost several times more.
 * It accepts a strict subset of what llhttp does, and leaves everything else to it.
 */
import type { Head } from './head.ts'

export interface SimpleMessage {
  readonly head: Head
  /** As Latin-1. */
  readonly body: string
}

const maxBytes = 4_096
const fieldLines = String.raw`(?:[\w-]+: [!-~][ -~]*(?<! )\r\n)*\r\n`
const forms = {
  REQUEST: new RegExp(
    String.raw`^(?:GET|POST|PUT|PATCH|DELETE) /[!-~]* HTTP/1\.1\r\n${fieldLines}`
  ),
  RESPONSE: new RegExp(String.raw`^HTTP/1\.1 (?!204|304)[2-5]\d\d [!-~][ -~]*\r\n${fieldLines}`)
}
/** The headers that affect framing. */
const framingNames = /^(?:(?:proxy-)?connection|content-length|transfer-encoding|upgrade)$/i
const keepAlive = /^keep-alive$/i
const decimal = /^\d{1,4}$/

/** Null unless the bytes are exactly one small HTTP/1.1 message that keeps the connection open. */
export function parseSimple(type: keyof typeof forms, bytes: Buffer): SimpleMessage | null {
  if (bytes.length > maxBytes) return null
  const text = bytes.toString('latin1')
  if (!forms[type].test(text)) return null
  const lineEnd = text.indexOf('\r')
  const headers: string[] = []
  let length: number | null = null
  let at = lineEnd + 2
  while (text[at] !== '\r') {
    const colon = text.indexOf(':', at)
    const end = text.indexOf('\r', colon)
    const name = text.slice(at, colon)
    const value = text.slice(colon + 2, end)
    if (framingNames.test(name)) {
      const isLength = name.length === 'content-length'.length
      if (isLength && length === null && decimal.test(value)) length = Number(value)
      else if (name.length !== 'connection'.length || !keepAlive.test(value)) return null
    }
    headers.push(name, value)
    at = end + 2
  }
  const isRequest = type === 'REQUEST'
  const headBytes = at + 2
  if (bytes.length - headBytes !== (length ?? (isRequest ? 0 : null))) return null
  const space = text.indexOf(' ')
  const head = {
    isHttp11: true,
    headers,
    method: isRequest ? text.slice(0, space) : '',
    url: isRequest ? text.slice(space + 1, lineEnd - ' HTTP/1.1'.length) : '',
    status: isRequest ? 0 : Number(text.slice(space + 1, space + 4)),
    reason: isRequest ? '' : text.slice(space + 5, lineEnd),
    isUpgrade: false,
    keepAlive: true
  }
  return { head, body: text.slice(headBytes) }
}
