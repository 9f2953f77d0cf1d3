/** Answers a request with a file of another release. */
import { constants } from 'node:fs'
import { open, type FileHandle } from 'node:fs/promises'
import { STATUS_CODES } from 'node:http'
import { extname } from 'node:path'
import { errnoOf } from '../../system/system-errors.ts'
import type { ClientConnection } from './client-connection.ts'
import type { Asset } from './assets.ts'
import { clientIdleMs, type ProxiedRequest } from './message.ts'

const partBytes = 65_536
const contentTypes = new Map<string, string>(
  Object.entries({
    'text/javascript; charset=utf-8': 'js mjs cjs',
    'text/css; charset=utf-8': 'css',
    'text/plain; charset=utf-8': 'txt',
    'application/json': 'json map',
    'application/manifest+json': 'webmanifest',
    'application/wasm': 'wasm',
    'application/pdf': 'pdf',
    'image/svg+xml': 'svg',
    'image/jpeg': 'jpg jpeg',
    'image/x-icon': 'ico',
    'image/*': 'png gif webp avif',
    'font/*': 'woff woff2 ttf otf',
    'video/*': 'mp4 webm',
    'audio/mpeg': 'mp3',
    'audio/*': 'ogg wav'
  }).flatMap(([type, names]) =>
    names.split(' ').map((name) => [`.${name}`, type.replace('*', name)] as const)
  )
)

/** The bytes from `start` up to `end` are the body. */
interface Answer {
  readonly status: number
  readonly lines: string
  readonly start: number
  readonly end: number
}

/** False if the file cannot be opened; nothing has been sent then. */
export async function sendAsset(
  asset: Asset,
  request: ProxiedRequest,
  client: ClientConnection
): Promise<boolean> {
  let file: FileHandle | undefined
  let hasResponded = false
  try {
    file = await open(asset.path, constants.O_RDONLY | constants.O_NOFOLLOW)
    const { status, lines, start, end } = answerFor(asset, (await file.stat()).size, request)
    const connection = request.keepAlive ? 'keep-alive' : 'close'
    const head = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${lines}Connection: ${connection}\r\n\r\n`
    hasResponded = true
    let isSent = await write(client, head)
    for (let at = request.head.method === 'HEAD' ? end : start; isSent && at < end;) {
      const part = Buffer.allocUnsafe(Math.min(partBytes, end - at))
      const { bytesRead } = await file.read(part, 0, part.length, at)
      isSent = bytesRead > 0 && (await write(client, part.subarray(0, bytesRead)))
      at += bytesRead
    }
    if (isSent) client.finish(performance.now())
    else client.abort('close')
  } catch (error) {
    if (errnoOf(error) === null) throw error
    if (hasResponded) client.abort('close')
  } finally {
    await file?.close()
  }
  return hasResponded
}

/** Caches must revalidate, because a name without a hash can get other content. */
function answerFor({ url, hash }: Asset, size: number, { fields }: ProxiedRequest): Answer {
  const header = (name: string): string | undefined =>
    new RegExp(`^${name}:[ \\t]*(.*)`, 'im').exec(fields.lines)?.[1]?.trim()
  const tag = `"${hash}"`
  const common = `Date: ${new Date().toUTCString()}\r\nETag: ${tag}\r\nCache-Control: no-cache\r\n`
  if (header('if-none-match')?.includes(tag) === true)
    return { status: 304, lines: common, start: 0, end: 0 }
  const range = (header('if-range') ?? tag) === tag ? parseRange(header('range') ?? '', size) : null
  const [start, end] = range ?? [0, size]
  const type = contentTypes.get(extname(url).toLowerCase()) ?? 'application/octet-stream'
  const lines =
    `${common}Content-Type: ${type}\r\nX-Content-Type-Options: nosniff\r\nAccept-Ranges: bytes\r\n` +
    (range === null ? '' : `Content-Range: bytes ${start}-${end - 1}/${size}\r\n`) +
    `Content-Length: ${end - start}\r\n`
  return { status: range === null ? 200 : 206, lines, start, end }
}

/** One range that can be satisfied. A server may ignore any other (RFC 9110, 14.2). */
function parseRange(text: string, size: number): readonly [start: number, end: number] | null {
  const [, first = '', last = ''] = /^bytes=(\d*)-(\d*)$/.exec(text) ?? []
  const start = first === '' ? Math.max(0, size - Number(last)) : Number(first)
  const end = first === '' || last === '' ? size : Math.min(size, Number(last) + 1)
  return start < end ? [start, end] : null
}

/** False if the client has left or has stopped reading. */
async function write(client: ClientConnection, part: Buffer | string): Promise<boolean> {
  if (client.isClosed) return false
  return await new Promise((resolve) => {
    const timer = setTimeout(() => resolve(false), clientIdleMs).unref()
    client.socket.write(part, (error) => {
      clearTimeout(timer)
      resolve(!error)
    })
  })
}
