import * as net from 'node:net'

/**
 * Wraps an undocumented Node feature: binding without accepting. A test fails if Node drops it.
 */

/** Node's internal socket handle. */
export interface RawSocket {
  readonly fd: number
  /** Fills in the address; returns 0 or a negative errno. */
  getsockname(into: { address?: string; port?: number }): number
  /** Begins to listen; returns 0 or a negative errno. */
  listen(backlog: number): number
  close(done?: () => void): void
}

type HandleFactory = (
  host: string | null,
  port: number | null,
  family: 4 | 6 | null,
  fd?: number
) => RawSocket | number

/** Whether this Node lets us bind without accepting. */
export function canBind(): boolean {
  return findHandleFactory() !== null
}

/** Binds and does not accept. Returns a negative errno when the system refuses. */
export function bindRaw(host: string, port: number): RawSocket | number {
  return create(host, port, host.includes(':') ? 6 : 4)
}

/** Wraps an inherited descriptor. */
export function rawOf(fd: number): RawSocket | number {
  return create(null, null, null, fd)
}

/** `host:port` of a socket, a v6 host in brackets; null if it has none. */
export function addressOf(socket: RawSocket): string | null {
  const into: { address?: string; port?: number } = {}
  if (socket.getsockname(into) !== 0) return null
  const { address = '', port = 0 } = into
  if (port === 0) return null
  return address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`
}

export function isRaw(value: unknown): value is RawSocket {
  if (typeof value !== 'object' || value === null) return false
  return 'fd' in value && 'getsockname' in value && 'listen' in value && 'close' in value
}

function create(...args: Parameters<HandleFactory>): RawSocket | number {
  const make = findHandleFactory()
  if (make === null) throw new Error('this Node version cannot bind a socket without accepting')
  return make(...args)
}

function findHandleFactory(): HandleFactory | null {
  const found: unknown = Object.entries(net).find(([key]) => key === '_createServerHandle')?.[1]
  // The signature is covered by a test.
  return typeof found === 'function' ? (found as HandleFactory) : null
}
