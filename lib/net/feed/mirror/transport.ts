/** Reads byte ranges of mirror files over HTTP or from a local folder. */
import { alloc, concat, type Bytes } from '../../../core/base/bytes.ts'
import { errorCode, isOtaError, OtaError } from '../../../core/base/errors.ts'
import type { Clock, Disk } from '../../../core/base/ports.ts'
import type { Environment } from '../../../core/base/proxy-settings.ts'
import { SECOND } from '../../../core/base/units.ts'
import { parseMirrorLocation } from '../../../core/records/mirror-location.ts'
import { bodyOffset, isWebPage, sniffBytes } from './http-response.ts'

/** A request fails if no data arrives for this long. */
const stallMs = 15 * SECOND
/** Overall timeout of a request. Blocks received by then are kept. */
const requestMs = 120 * SECOND
/** Read size for local files. */
const pieceBytes = 256 * 1024

/** A streamed range of a file. */
export interface RangeStream {
  /** File offset of the first piece. 0 if the server ignores range requests. */
  readonly from: number
  readonly pieces: AsyncIterable<Bytes>
}

/**
 * Streams at least the range `from` to `to` (exclusive) of a mirror's file, or returns null if it
 * does not exist. Ending the iteration aborts the request. Throws `NO_PEERS` if unreachable,
 * `TIMEOUT`, `NO_PERMISSION`, or `UNSUPPORTED` for a response such as a cross-origin redirect.
 */
export type MirrorTransport = (
  name: string,
  from: number,
  to: number
) => Promise<RangeStream | null>

export interface MirrorTransportDeps {
  readonly clock: Clock
  readonly disk: Disk
  /** Replaces the process's proxy settings. */
  readonly proxyEnv?: Environment
  /** Aborts all requests. */
  readonly signal: AbortSignal
}

/** Throws `CONFIG_INVALID` for an invalid address. */
export function createMirrorTransport(deps: MirrorTransportDeps, address: string): MirrorTransport {
  const location = parseMirrorLocation(address)
  if (location.tag !== 'web') return createFolderTransport(deps.disk, location.path)
  const { authorization } = location
  const auth = authorization === null ? {} : { authorization }
  return (name, from, to) => requestRange(deps, { base: location.url, auth }, { name, from, to })
}

export function createFolderTransport(disk: Disk, folder: string): MirrorTransport {
  async function* pieces(path: string, from: number, to: number): AsyncGenerator<Bytes> {
    for (let offset = from; offset < to; offset += pieceBytes) {
      const piece = await disk.readAt(path, offset, Math.min(pieceBytes, to - offset))
      if (piece.byteLength === 0) return
      yield piece
    }
  }
  return async (name, from, to) => {
    const path = `${folder}/${name}`
    const stat = await disk.stat(path)
    if (stat === null && (await disk.stat(folder)) === null) {
      throw new OtaError('NO_PEERS', `there is no folder "${folder}"`)
    }
    if (stat?.type !== 'file') return null
    return { from, pieces: pieces(path, from, Math.min(to, stat.size)) }
  }
}

async function requestRange(
  deps: MirrorTransportDeps,
  { base, auth }: { readonly base: string; readonly auth: Readonly<Record<string, string>> },
  { name, from, to }: { readonly name: string; readonly from: number; readonly to: number }
): Promise<RangeStream | null> {
  const stop = new AbortController()
  const watchdog = new RequestWatchdog(deps, (error) => stop.abort(error))
  const end = (): void => {
    watchdog.end()
    stop.abort()
  }
  try {
    const { httpGet, decodedBody } = await import('./http-get.ts')
    const response = await httpGet(`${base}${name}`, {
      env: deps.proxyEnv ?? process.env,
      signal: stop.signal,
      headers: {
        ...auth,
        // Only the index changes, so caches must revalidate it.
        ...(name === 'index' ? { 'cache-control': 'no-cache' } : {}),
        range: `bytes=${from}-${to - 1}`,
        'accept-encoding': 'identity',
        'user-agent': 'upswell'
      }
    })
    watchdog.reset()
    const start = bodyOffset(response, { name, from, to }, deps.clock.wallMs())
    if (start !== null) {
      const body = streamBody(decodedBody(response), watchdog, stop.signal)
      const head = await readAtLeast(body, sniffBytes)
      if (start > 0 || !isWebPage(response, head))
        return { from: start, pieces: prepend(head, body, end) }
    }
    end()
    return null
  } catch (error) {
    const failure = translateNetworkError(error, stop.signal)
    end()
    throw failure
  }
}

async function* streamBody(
  body: AsyncIterable<Bytes>,
  watchdog: RequestWatchdog,
  signal: AbortSignal
): AsyncGenerator<Bytes> {
  try {
    for await (const piece of body) {
      watchdog.reset()
      yield piece
    }
    // A body without a declared length ends normally when the request is aborted.
    signal.throwIfAborted()
  } catch (error) {
    throw translateNetworkError(error, signal)
  }
}

/** Returns fewer bytes only at the end of the body. */
async function readAtLeast(body: AsyncIterator<Bytes>, count: number): Promise<Bytes> {
  let bytes = alloc(0)
  while (bytes.byteLength < count) {
    const next = await body.next()
    if (next.done === true) break
    bytes = concat([bytes, next.value])
  }
  return bytes
}

async function* prepend(
  head: Bytes,
  rest: AsyncIterable<Bytes>,
  onEnd: () => void
): AsyncGenerator<Bytes> {
  try {
    yield head
    yield* rest
  } finally {
    onEnd()
  }
}

/** Prefers the reason for an abort, and converts network errors to `NO_PEERS`. */
function translateNetworkError(error: unknown, { reason }: AbortSignal): unknown {
  if (isOtaError(reason)) return reason
  const code = errorCode(error)
  if (isOtaError(error) || code === null) return error
  return new OtaError('NO_PEERS', `the transfer failed: ${code}`, { cause: error })
}

/** Aborts a request when it stalls, times out or is cancelled. */
class RequestWatchdog {
  readonly #deps: MirrorTransportDeps
  readonly #cancelDeadline: () => void
  readonly #onStall: () => void
  readonly #onAbort: () => void
  #cancelStallTimer: () => void

  constructor(deps: MirrorTransportDeps, stop: (error: OtaError) => void) {
    this.#deps = deps
    this.#onStall = () => {
      stop(new OtaError('TIMEOUT', `no data received for ${stallMs / SECOND} s`))
    }
    this.#onAbort = () => stop(new OtaError('NO_PEERS', 'the request was cancelled'))
    this.#cancelStallTimer = deps.clock.after(stallMs, this.#onStall)
    this.#cancelDeadline = deps.clock.after(requestMs, () => {
      stop(new OtaError('TIMEOUT', `the request did not finish within ${requestMs / SECOND} s`))
    })
    deps.signal.addEventListener('abort', this.#onAbort, { once: true })
    if (deps.signal.aborted) this.#onAbort()
  }

  reset(): void {
    this.#cancelStallTimer()
    this.#cancelStallTimer = this.#deps.clock.after(stallMs, this.#onStall)
  }

  end(): void {
    this.#cancelStallTimer()
    this.#cancelDeadline()
    this.#deps.signal.removeEventListener('abort', this.#onAbort)
  }
}
