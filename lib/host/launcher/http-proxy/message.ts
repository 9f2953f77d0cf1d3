/**
 * The messages that the HTTP proxy passes on. It rewrites their heads, and headers keep their order and
 * spelling.
 */
import { BlockList, isIP, isIPv6, type Socket } from 'node:net'
import {
  forwardingNames,
  isForwardingHeader,
  SimpleMessage,
  type MessageHead
} from '../http/http1.ts'
import type { Chunk, ProxySocket } from '../sockets/io.ts'
import { plainAddress } from '../sockets/proxy-protocol.ts'

const privateRanges = [
  '127.0.0.0/8',
  '10.0.0.0/8',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '100.64.0.0/10',
  '::1',
  'fc00::/7'
]

/** The peers whose forwarding headers reach the app. */
export class TrustedProxies {
  readonly #list = new BlockList()

  /** Each entry is an address, a CIDR block or `private`. An invalid one matches nothing. */
  constructor(entries: readonly string[] = ['private']) {
    for (const entry of entries.flatMap((text) => (text === 'private' ? privateRanges : text))) {
      const [address = '', prefix] = entry.split('/')
      const family = familyOf(address)
      const maxBits = family === 'ipv4' ? 32 : 128
      const bits = prefix === undefined ? maxBits : /^\d+$/.test(prefix) ? Number(prefix) : Infinity
      if (family !== null && bits <= maxBits) this.#list.addSubnet(address, bits, family)
    }
  }

  includes(address: string): boolean {
    const family = familyOf(address)
    return family !== null && this.#list.check(address, family)
  }
}

function familyOf(address: string): 'ipv4' | 'ipv6' | null {
  const version = isIP(address)
  return version === 0 ? null : version === 4 ? 'ipv4' : 'ipv6'
}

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
export interface ClientAddress {
  readonly socket: Socket
  readonly address: string
}

/** The headers of a message, sorted by how the proxy treats them. */
export class HeaderFields {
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

  constructor(head: MessageHead) {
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
export function rejectionOf(head: MessageHead, fields: HeaderFields): number | null {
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
  { head, fields, isUpgrade }: { head: MessageHead; fields: HeaderFields; isUpgrade: boolean },
  client: ClientAddress,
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
  head: MessageHead,
  fields: HeaderFields,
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
export function interimHead({ status, reason, headers }: MessageHead): string {
  return `HTTP/1.1 ${status} ${reason}\r\n${encodeFields(headers)}\r\n`
}

/** Some servers merge trailers into the headers. */
export function requestTrailers(list: readonly string[]): readonly string[] {
  return list.filter((_, index) => !isForwardingHeader(list[index - (index % 2)] ?? ''))
}

function encodeFields(list: readonly string[]): string {
  let text = ''
  for (let index = 0; index < list.length; index += 2)
    text += `${list[index]}: ${list[index + 1]}\r\n`
  return text
}

/** Up to this size, copying a body into the text is cheaper than a vectored write. */
const inlineBytesMax = 2_048

/** Collects the parts of a message, so that what arrived in one read leaves in one write. */
export class MessageBuffer {
  /** What precedes `#text`. */
  #parts: Chunk[] | null = null
  #text = ''
  /** Body bytes that wait to be written. */
  bodyBytes = 0

  get isEmpty(): boolean {
    return this.#parts === null && this.#text === ''
  }

  addText(text: string): void {
    this.#text += text
  }

  prepend(text: string): void {
    if (this.#parts === null) this.#text = text + this.#text
    else this.#parts.unshift(text)
  }

  addBody(bytes: Chunk, isChunked: boolean): void {
    if (bytes.length === 0) return
    this.bodyBytes += bytes.length
    if (isChunked) this.#text += `${bytes.length.toString(16)}\r\n`
    if (typeof bytes === 'string') this.#text += bytes
    else if (bytes.length <= inlineBytesMax) this.#text += bytes.toString('latin1')
    else {
      this.#parts ??= []
      this.#parts.push(this.#text, bytes)
      this.#text = ''
    }
    if (isChunked) this.#text += '\r\n'
  }

  endChunks(trailers: readonly string[]): void {
    this.#text += `0\r\n${encodeFields(trailers)}\r\n`
  }

  writeTo(socket: ProxySocket): void {
    if (this.#parts !== null) {
      socket.cork()
      for (const part of this.#parts) if (part.length > 0) socket.write(part, 'latin1')
      if (this.#text !== '') socket.write(this.#text, 'latin1')
      socket.uncork()
    } else if (this.#text !== '') socket.writeNow(this.#text)
    this.clear()
  }

  clear(): void {
    this.#parts = null
    this.#text = ''
    this.bodyBytes = 0
  }
}

/** Whether to stop reading for this socket until its `drain` event. */
export function isCongested(socket: Socket): boolean {
  return socket.writableLength > 0 && socket.writableNeedDrain
}

/** Reading stops when this much of a request's body waits in memory. */
export const bufferedBytesMax = 16_384
/** The size of one read. */
const queuedBodyBytesMax = 65_536

const idempotentMethods = ['GET', 'HEAD', 'OPTIONS', 'TRACE', 'PUT', 'DELETE']

/** A client's request. */
export class ProxiedRequest {
  readonly head: MessageHead
  readonly fields: HeaderFields
  /** The part of the body that has not been sent to the app yet. */
  readonly output = new MessageBuffer()
  readonly isChunked: boolean
  /** `Upgrade` is ignored with a chunked body, which the app could mistake for tunnelled bytes. */
  readonly isUpgrade: boolean
  readonly #client: ClientAddress
  /** Idempotent (RFC 9110, 9.2.2) and without a body, because bodies are not kept. */
  readonly isRepeatable: boolean
  keepAlive: boolean
  isComplete = false
  /** Set for a second attempt, which gets a new connection. */
  isRepeated = false

  constructor(head: MessageHead, fields: HeaderFields, client: ClientAddress) {
    this.head = head
    this.fields = fields
    this.#client = client
    this.isChunked = fields.isChunked
    this.isUpgrade = head.isUpgrade && !this.isChunked
    this.keepAlive = head.keepAlive && !this.isUpgrade
    const hasBody = this.isChunked || (fields.length !== null && Number(fields.length) > 0)
    this.isRepeatable = !hasBody && idempotentMethods.includes(head.method)
  }

  /** The address of the original client, also behind a load balancer. Not authenticated. */
  get origin(): string {
    const chain = this.fields.forwardedFor
    return chain === '' ? this.#client.address : chain.slice(0, chain.indexOf(','))
  }

  /** Approximate memory use while it is queued, in bytes. */
  get queuedSize(): number {
    const body = this.isChunked ? Infinity : Number(this.fields.length)
    const { lines, hopLines, forwardingLines, forwardedFor } = this.fields
    const head = this.head.url + lines + hopLines + forwardingLines + forwardedFor
    return head.length + Math.min(body, queuedBodyBytesMax)
  }
}
