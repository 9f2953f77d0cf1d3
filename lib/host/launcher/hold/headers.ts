import type { IncomingMessage } from 'node:http'
import { isIPv6 } from 'node:net'

/** Header rewriting. Lists alternate names and values, and keep their order and spelling. */

const hopByHop = ['connection', 'keep-alive', 'proxy-connection', 'upgrade', 'expect', 'te']
const droppedFromRequest = new Set([...hopByHop, 'x-forwarded-for'])
const droppedFromUpgrade = new Set(['expect', 'x-forwarded-for'])
const droppedFromChunked = new Set(hopByHop)
const droppedFromUnchunked = new Set([...hopByHop, 'transfer-encoding', 'trailer'])
/** For every other method Node sends a chunked body unless it is given a length. */
const bodilessMethods = new Set(['GET', 'HEAD', 'DELETE', 'OPTIONS', 'TRACE'])

/** The headers that the app receives, always as HTTP/1.1. */
export function requestHeaders(request: IncomingMessage, kind: 'plain' | 'upgrade'): string[] {
  const { headers, rawHeaders, socket, method = 'GET' } = request
  const list = without(rawHeaders, kind === 'plain' ? droppedFromRequest : droppedFromUpgrade)
  if (headers.host === undefined) {
    const host = socket.localAddress ?? 'localhost'
    list.push('Host', `${isIPv6(host) ? `[${host}]` : host}:${socket.localPort}`)
  }
  if (!hasBody(request) && !bodilessMethods.has(method)) list.push('Content-Length', '0')
  const chain = headers['x-forwarded-for']
  const client = socket.remoteAddress ?? 'unknown'
  list.push('X-Forwarded-For', chain === undefined ? client : `${String(chain)}, ${client}`)
  if (kind === 'plain') list.push('Connection', 'keep-alive')
  return list
}

/** The headers that the client receives. */
export function responseHeaders(response: IncomingMessage, allowChunked: boolean): string[] {
  const keepsChunks = allowChunked && isChunked(response)
  return without(response.rawHeaders, keepsChunks ? droppedFromChunked : droppedFromUnchunked)
}

export function isChunked({ headers }: IncomingMessage): boolean {
  return headers['transfer-encoding'] !== undefined
}

export function hasBody(request: IncomingMessage): boolean {
  return isChunked(request) || request.headers['content-length'] !== undefined
}

/** `names` are in lower case. */
export function without(list: readonly string[], names: ReadonlySet<string>): string[] {
  const kept: string[] = []
  for (let index = 0; index < list.length; index += 2) {
    const name = list[index] ?? ''
    if (!names.has(name.toLowerCase())) kept.push(name, list[index + 1] ?? '')
  }
  return kept
}

export function pairsOf(list: readonly string[]): [string, string][] {
  return list.flatMap((name, index) => (index % 2 === 0 ? [[name, list[index + 1] ?? '']] : []))
}

export function encodeHead(startLine: string, list: readonly string[]): Buffer {
  const lines = pairsOf(list).map(([name, value]) => `${name}: ${value}`)
  return Buffer.from([startLine, ...lines, '', ''].join('\r\n'), 'latin1')
}

export function statusLine(
  response: Pick<IncomingMessage, 'statusCode' | 'statusMessage'>
): string {
  return `HTTP/1.1 ${response.statusCode} ${response.statusMessage}`
}

/** Approximate memory use of a request's head, in bytes. */
export function headSize(request: IncomingMessage): number {
  const headers = request.rawHeaders.reduce((sum, text) => sum + text.length + 4, 0)
  return headers + (request.url?.length ?? 0)
}
