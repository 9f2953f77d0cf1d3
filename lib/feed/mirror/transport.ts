/** Reads byte ranges of mirror files over HTTP or from a local folder. */
import { fromText, type Bytes } from '../../base/bytes.ts'
import { isOtaError, OtaError } from '../../base/errors.ts'
import type { Clock, Disk } from '../../base/ports.ts'
import { SECOND } from '../../base/units.ts'
import { parseMirrorLocation } from '../../records/mirror-location.ts'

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

/** Access to the files under one mirror address. */
export interface MirrorTransport {
  /**
   * Streams at least the range `from` to `to` (exclusive), or returns null if the file does not
   * exist. Ending the iteration aborts the request. Throws `NO_PEERS` if unreachable, `TIMEOUT`,
   * `NO_PERMISSION`, or `UNSUPPORTED` for an unexpected response such as a redirect.
   */
  open(name: string, from: number, to: number): Promise<RangeStream | null>
}

export interface MirrorTransportDeps {
  readonly clock: Clock
  readonly disk: Disk
  /** Aborts all requests. */
  readonly signal: AbortSignal
}

/** Throws `CONFIG_INVALID` for an invalid address. */
export function createMirrorTransport(deps: MirrorTransportDeps, address: string): MirrorTransport {
  const location = parseMirrorLocation(address)
  return location.tag === 'web'
    ? new HttpTransport(deps, location)
    : createFolderTransport(deps.disk, location.path)
}

export function createFolderTransport(disk: Disk, folder: string): MirrorTransport {
  return new FolderTransport(disk, folder)
}

class FolderTransport implements MirrorTransport {
  readonly #disk: Disk
  readonly #folder: string

  constructor(disk: Disk, folder: string) {
    this.#disk = disk
    this.#folder = folder
  }

  async open(name: string, from: number, to: number): Promise<RangeStream | null> {
    const path = `${this.#folder}/${name}`
    const stat = await this.#disk.stat(path)
    if (stat === null && (await this.#disk.stat(this.#folder)) === null) {
      throw new OtaError('NO_PEERS', `there is no folder "${this.#folder}"`)
    }
    if (stat?.type !== 'file') return null
    return { from, pieces: this.#pieces(path, from, Math.min(to, stat.size)) }
  }

  async *#pieces(path: string, from: number, to: number): AsyncGenerator<Bytes> {
    for (let offset = from; offset < to; offset += pieceBytes) {
      const piece = await this.#disk.readAt(path, offset, Math.min(pieceBytes, to - offset))
      if (piece.byteLength === 0) return
      yield piece
    }
  }
}

class HttpTransport implements MirrorTransport {
  readonly #deps: MirrorTransportDeps
  readonly #base: string
  readonly #authHeaders: Readonly<Record<string, string>>

  constructor(
    deps: MirrorTransportDeps,
    { url, login }: { readonly url: string; readonly login: string }
  ) {
    this.#deps = deps
    this.#base = url
    const bytes = String.fromCharCode(...fromText(login))
    this.#authHeaders = login === '' ? {} : { authorization: `Basic ${btoa(bytes)}` }
  }

  async open(name: string, from: number, to: number): Promise<RangeStream | null> {
    const stop = new AbortController()
    const watchdog = new RequestWatchdog(this.#deps, (error) => stop.abort(error))
    try {
      const response = await fetch(`${this.#base}${name}`, {
        redirect: 'manual',
        signal: stop.signal,
        headers: {
          ...this.#authHeaders,
          range: `bytes=${from}-${to - 1}`,
          'accept-encoding': 'identity'
        }
      })
      watchdog.reset()
      const start = bodyOffset(response, from)
      if (start === null || response.body === null) {
        watchdog.end()
        stop.abort()
        if (start !== null || response.status === 404 || response.status === 410) return null
        throw statusError(response)
      }
      return { from: start, pieces: streamBody(response.body, watchdog, stop) }
    } catch (error) {
      watchdog.end()
      throw translateNetworkError(error)
    }
  }
}

/** File offset of the body, or null if unsuccessful. Servers may ignore the range and send 200. */
function bodyOffset(response: Response, from: number): number | null {
  if (response.status === 200) return 0
  if (response.status !== 206) return null
  const range = /^bytes (\d+)-/.exec(response.headers.get('content-range') ?? '')
  if (range !== null && Number(range[1]) === from) return from
  throw new OtaError('UNSUPPORTED', 'the server returned the wrong range')
}

function statusError({ status, headers }: Response): OtaError {
  if (status >= 300 && status < 400) {
    const to = headers.get('location') ?? 'nowhere'
    return new OtaError('UNSUPPORTED', `it redirects to ${to.slice(0, 200)}`)
  }
  if (status === 401 || status === 403) {
    const message = `HTTP status ${status}: give the address as https://USER:PASSWORD@HOST/PATH`
    return new OtaError('NO_PERMISSION', message)
  }
  if (status >= 500 || status === 429) return new OtaError('NO_PEERS', `HTTP status ${status}`)
  return new OtaError('UNSUPPORTED', `HTTP status ${status}`)
}

async function* streamBody(
  body: ReadableStream<Bytes>,
  watchdog: RequestWatchdog,
  stop: AbortController
): AsyncGenerator<Bytes> {
  try {
    for await (const piece of body) {
      watchdog.reset()
      yield piece
    }
  } catch (error) {
    throw translateNetworkError(error)
  } finally {
    watchdog.end()
    stop.abort()
  }
}

/** Converts network errors to `NO_PEERS` and returns other errors unchanged. */
function translateNetworkError(error: unknown): unknown {
  if (isOtaError(error)) return error
  // `fetch` throws a generic error with the details in `cause`.
  const isNetwork = error instanceof TypeError || (error instanceof Error && 'code' in error)
  if (!isNetwork) return error
  const { cause } = error
  const detail = cause instanceof Error && 'code' in cause ? `: ${String(cause.code)}` : ''
  return new OtaError('NO_PEERS', `the server is unreachable${detail}`, { cause: error })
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
