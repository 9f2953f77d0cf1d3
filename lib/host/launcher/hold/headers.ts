/** Rewrites message heads. Headers keep their order and spelling. */
import { isIPv6, type Socket } from 'node:net'
import { forwardingNames, isForwardingHeader, type Head } from '../http/head.ts'
import { SimpleMessage } from '../http/simple-message.ts'
import { plainAddress } from '../proxy-protocol.ts'

export const clientIdleMs = 75_000

const keepAliveLines = `Connection: keep-alive\r\nKeep-Alive: timeout=${clientIdleMs / 1_000}\r\n`
/** Some servers require a length with every other method. */
const bodilessMethods = ['GET', 'HEAD', 'DELETE', 'OPTIONS', 'TRACE']
const endsInChunked = /(?:^|,)[ \t]*chunked$/i

/** The lines of a request that begins with `Host` and has nothing else for the proxy to act on. */
const plainRequest = new RegExp(
  String.raw`^host:.*\r\n(?:(?!(?:host|te|trailer|expect|${forwardingNames}):).*\r\n)*$`,
  'i'
)
const plainConnection = /^(?:keep-alive|close)$/i
/** Not removed when `Connection` names them, because framing and routing depend on them. */
const essentialHeaders = new Set(['host', 'content-length'])

/** A client's connection, and its address as the app is told it. */
export interface Peer {
  readonly socket: Socket
  readonly address: string
}

/** The headers of a message, sorted by how the proxy treats them. */
export class Fields {
  /** The lines that are always forwarded. */
  lines = ''
  /** The lines that apply to one connection only. */
  hopLines = ''
  /** The lines that are valid only with a chunked body. */
  chunkLines = ''
  length: string | null = null
  /** The last `Transfer-Encoding`. */
  encoding: string | null = null
  expect: string | null = null
  /** The addresses in `X-Forwarded-For`, each followed by a comma. */
  forwardedFor = ''
  /** The other lines in which proxies describe the original request. */
  forwardingLines = ''
  contentType = ''
  /** The number of `Host` headers. */
  hosts = 0
  /** The values of `Connection` that may name other headers, each followed by a comma. */
  #options = ''

  constructor(head: Head) {
    const isRequest = head.status === 0
    if (head instanceof SimpleMessage && (!isRequest || plainRequest.test(head.lines))) {
      this.lines = head.lines
      this.hopLines = head.hopLines
      this.length = head.length
      this.hosts = isRequest ? 1 : 0
    } else this.#addAll(head.headers, isRequest)
  }

  get isChunked(): boolean {
    return this.encoding !== null && endsInChunked.test(this.encoding)
  }

  /** Whether two recipients could disagree about where the body ends. */
  get isAmbiguous(): boolean {
    return this.encoding !== null && this.length !== null
  }

  #addAll(headers: readonly string[], isRequest: boolean): void {
    for (let index = 0; index < headers.length; index += 2) {
      this.#add(headers[index] ?? '', headers[index + 1] ?? '', isRequest)
    }
    if (this.#options !== '') this.#moveNamedLines()
  }

  /** A header that `Connection` names applies to one connection only (RFC 9110, 7.6.1). */
  #moveNamedLines(): void {
    const named = new Set(this.#options.toLowerCase().split(/[\s,]+/))
    const lines = this.lines.split(/(?<=\n)/)
    this.lines = ''
    for (const line of lines) {
      const name = line.slice(0, line.indexOf(':')).toLowerCase()
      if (named.has(name) && !essentialHeaders.has(name)) this.hopLines += line
      else this.lines += line
    }
  }

  #add(name: string, value: string, isRequest: boolean): void {
    const line = `${name}: ${value}\r\n`
    switch (name.toLowerCase()) {
      case 'host':
        this.hosts++
        break
      case 'content-length':
        this.length = value
        break
      case 'content-type':
        this.contentType = value
        break
      case 'connection':
        if (!plainConnection.test(value)) this.#options += `${value},`
        this.hopLines += line
        return
      case 'keep-alive':
      case 'proxy-connection':
      case 'upgrade':
      case 'te':
        this.hopLines += line
        return
      case 'transfer-encoding':
        this.encoding = value
        this.chunkLines += line
        return
      case 'trailer':
        this.chunkLines += line
        return
      case 'expect':
        this.expect = value
        return
      case 'x-forwarded-for':
        if (!isRequest) break
        this.forwardedFor += `${value}, `
        return
      default:
        if (!isRequest || !isForwardingHeader(name)) break
        // A trusted proxy that replaces the usual spelling may have passed a client's other one.
        if (!/[_.]/.test(name)) this.forwardingLines += line
        return
    }
    this.lines += line
  }
}

/** The status with which to reject a request that llhttp accepts; null if it can be forwarded. */
export function rejectionOf(head: Head, fields: Fields): number | null {
  const { method, url, isHttp11 } = head
  if (method === 'CONNECT') return 405
  const hasBadTarget = !(head instanceof SimpleMessage) && /[^!-\u00ff]/.test(url)
  // The app and a cache in front of it could each go by another `Host` (RFC 9112, 3.2).
  const hasBadHost = fields.hosts > 1 || (isHttp11 && fields.hosts === 0)
  if (method === '' || hasBadTarget || hasBadHost) return 400
  if (fields.isAmbiguous || (fields.encoding !== null && !fields.isChunked)) return 400
  return isHttp11 && fields.expect !== null && !/\b100-continue\b/i.test(fields.expect) ? 417 : null
}

/** The head that the app receives, always as HTTP/1.1. */
export function requestHead(
  { head, fields, isUpgrade }: { head: Head; fields: Fields; isUpgrade: boolean },
  client: Peer,
  isTrusted: boolean
): string {
  let text = `${head.method} ${head.url} HTTP/1.1\r\n${fields.lines}`
  if (fields.encoding !== null) text += fields.chunkLines
  if (fields.hosts === 0) {
    const host = plainAddress(client.socket.localAddress ?? 'localhost')
    text += `Host: ${isIPv6(host) ? `[${host}]` : host}:${client.socket.localPort}\r\n`
  }
  if (fields.expect !== null && head.isHttp11) text += 'Expect: 100-continue\r\n'
  const hasBody = fields.length !== null || fields.encoding !== null
  if (!hasBody && !bodilessMethods.includes(head.method)) text += 'Content-Length: 0\r\n'
  text += isTrusted
    ? `${fields.forwardingLines}X-Forwarded-For: ${fields.forwardedFor}${client.address}\r\n`
    : `X-Forwarded-For: ${client.address}\r\nX-Forwarded-Proto: http\r\n`
  return `${text}${isUpgrade ? fields.hopLines : ''}\r\n`
}

/** The head of a final response as the client receives it. */
export function responseHead(
  head: Head,
  fields: Fields,
  isChunked: boolean,
  keepAlive: boolean
): string {
  let text = `HTTP/1.1 ${head.status} ${head.reason}\r\n${fields.lines}`
  if (isChunked)
    text += fields.chunkLines + (fields.isChunked ? '' : 'Transfer-Encoding: chunked\r\n')
  // A 426 must name the protocols that the client can upgrade to (RFC 9110, 15.5.22).
  const offers = head.status === 426 ? fields.hopLines.match(/^upgrade:.*\r\n/gim) : null
  if (offers !== null) text += `${offers.join('')}Connection: Upgrade\r\n`
  return `${text}${keepAlive ? keepAliveLines : 'Connection: close\r\n'}\r\n`
}

/** A 1xx response with all its headers. */
export function interimHead({ status, reason, headers }: Head): string {
  return `HTTP/1.1 ${status} ${reason}\r\n${encodeFields(headers)}\r\n`
}

/** Some servers merge trailers into the headers. */
export function requestTrailers(list: readonly string[]): readonly string[] {
  return list.filter((_, index) => !isForwardingHeader(list[index - (index % 2)] ?? ''))
}

export function encodeFields(list: readonly string[]): string {
  let text = ''
  for (let index = 0; index < list.length; index += 2)
    text += `${list[index]}: ${list[index + 1]}\r\n`
  return text
}
