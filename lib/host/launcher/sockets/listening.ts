/** The listening sockets that the launcher keeps across handovers, and lends to proxies and apps. */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import * as net from 'node:net'
import { createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { getSystemErrorName } from 'node:util'
import { OtaError } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import { plainAddress } from './proxy-protocol.ts'
import { runningNode } from '../../system/proc.ts'

// A raw socket is bound but does not accept. That needs an undocumented feature of Node, which a test checks.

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

export const defaultBacklog = 4_096
const firstInherited = 3
const helper = join(import.meta.dirname, '../lend.js')

interface Listener {
  readonly socket: RawSocket
  readonly address: string
  /** Inherited from the service manager, which also holds it. */
  readonly isInherited: boolean
}

interface BindOptions {
  readonly backlog?: number | undefined
  /** Frees the port. It is called as late as possible, since clients are refused from then on. */
  readonly beforeBind?: (() => Promise<void>) | undefined
}

/**
 * Holds listening sockets without accepting on them. Any process with a copy can serve, and
 * connections queue while none does.
 */
export class ListeningSockets {
  /** By key. */
  readonly #listeners = new Map<string, Listener>()
  /** By name. */
  readonly #inherited: ReadonlyMap<string, Listener>

  /** Adopts sockets passed by the service manager. */
  constructor(env: NodeJS.ProcessEnv = process.env) {
    this.#inherited = inherited(env)
    for (const listener of this.#inherited.values()) this.#listeners.set(listener.address, listener)
    // Child processes must not claim them.
    for (const key of ['LISTEN_FDS', 'LISTEN_FDNAMES', 'LISTEN_PID']) delete env[key]
  }

  get keys(): readonly string[] {
    return [...this.#listeners.keys()]
  }

  /**
   * Identifies the socket of a `listen` entry by its address, so that versions share it whatever they
   * call it. A socket from the service manager replaces the address of the entry with its name.
   */
  keyOf(name: string, address: string): string {
    const own = splitAddress(address).port === 0 ? `${name} ${address}` : address
    return this.#inherited.get(name)?.address ?? own
  }

  /** The bound address of a socket, if it is open. */
  address(key: string): string | undefined {
    return this.#listeners.get(key)?.address
  }

  /** The handle of a socket, if it is open. */
  raw(key: string): RawSocket | undefined {
    return this.#listeners.get(key)?.socket
  }

  /** Whether one of these sockets has the port of `address`, and can be closed. */
  holdsPortOf(address: string): boolean {
    const { port } = splitAddress(address)
    return [...this.#listeners.values()].some(
      (one) => !one.isInherited && splitAddress(one.address).port === port
    )
  }

  /**
   * Returns the bound address. Idempotent. Rejects with the system error, or `UNSUPPORTED` if this Node
   * cannot bind without accepting.
   */
  async listen(key: string, address: string, options: BindOptions = {}): Promise<string> {
    const found = this.#listeners.get(key) ?? (await bindAndListen(address, options))
    this.#listeners.set(key, found)
    return found.address
  }

  /** Duplicates a socket, if it is open. */
  async copy(key: string): Promise<RawSocket | undefined> {
    const socket = this.raw(key)
    return socket && (await duplicate(socket))
  }

  /** Closes this copy of a socket, unless it is inherited. */
  unlisten(key: string): void {
    const current = this.#listeners.get(key)
    if (current?.isInherited !== false) return
    this.#listeners.delete(key)
    current.socket.close()
  }

  close(): void {
    for (const key of this.keys) this.unlisten(key)
  }
}

/** Parses `host:port`, with an IPv6 host in brackets. */
export function splitAddress(address: string): { host: string; port: number } {
  const [, host = '', port = ''] = /^(.*):(\d+)$/.exec(address) ?? []
  return { host: host.replace(/^\[(.*)\]$/, '$1'), port: Number(port) }
}

function inherited(env: NodeJS.ProcessEnv): ReadonlyMap<string, Listener> {
  const found = new Map<string, Listener>()
  const count = Number(env['LISTEN_FDS'] ?? 0)
  if (Number(env['LISTEN_PID']) !== process.pid || !Number.isInteger(count) || count < 1) {
    return found
  }
  const names = (env['LISTEN_FDNAMES'] ?? '').split(':')
  for (let index = 0; index < count; index++) {
    const socket = wrapTcp(firstInherited + index)
    const address = socket === null ? null : addressOf(socket)
    const name = names[index] ?? ''
    if (socket === null || address === null || name === '') continue
    found.set(name, { socket, address, isInherited: true })
  }
  return found
}

/** Null for an inherited descriptor that is not TCP. */
function wrapTcp(fd: number): RawSocket | null {
  try {
    const socket = rawOf(fd)
    return isRaw(socket) ? socket : null
  } catch (error) {
    if (error instanceof TypeError) return null
    throw error
  }
}

async function bindAndListen(
  address: string,
  { backlog = defaultBacklog, beforeBind }: BindOptions
): Promise<Listener> {
  if (!canBind()) {
    throw new OtaError('UNSUPPORTED', 'this Node cannot share a listening socket', {
      hint: 'run another version of Node'
    })
  }
  const { host, port } = splitAddress(address)
  const ip = await resolveHost(host)
  // A helper calls `listen`, so that this process never accepts.
  const child = startHelper('listen', String(backlog))
  const exited = once(child, 'exit')
  try {
    await Promise.race([once(child, 'message'), exited])
    await beforeBind?.()
    const socket = bindRaw(ip, port)
    if (typeof socket === 'number') throw systemError(-socket, address)
    const actual = addressOf(socket)
    // libuv reports EADDRINUSE only on listen; until then the socket just has no address.
    // Node's types omit raw handles.
    if (actual !== null) child.send('listen', socket as never, { keepOpen: true }, noop)
    const errno = actual === null ? inUse : Number((await exited)[0] ?? inUse)
    if (errno === 0 && actual !== null) return { socket, address: actual, isInherited: false }
    socket.close()
    throw systemError(errno, address)
  } finally {
    child.kill('SIGKILL')
  }
}

const inUse = process.platform === 'darwin' ? 48 : 98

function startHelper(...args: readonly string[]): ChildProcess {
  return spawn(runningNode(), [helper, ...args], {
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    env: {}
  })
}

/** Node can duplicate a descriptor only by sending it to another process and back. */
async function duplicate(socket: RawSocket): Promise<RawSocket> {
  const child = startHelper('copy')
  return await new Promise((resolve, reject) => {
    const failed = (): void => reject(new Error('cannot duplicate the socket'))
    child.once('error', failed)
    // Its exit can be reported before its last message has been read.
    child.once('close', failed)
    child.once('message', (_message, copy: unknown) => {
      if (isRaw(copy)) resolve(copy)
      else failed()
    })
    // Node's types omit raw handles.
    child.send('copy', socket as never, { keepOpen: true }, (error) => {
      if (error !== null) failed()
    })
  })
}

/** Resolves a host name as `listen` would. IP addresses are returned unchanged. */
async function resolveHost(host: string): Promise<string> {
  if (/^[0-9.]+$/.test(host) || host.includes(':')) return host
  const server = createServer()
  return await new Promise((resolve, reject) => {
    server.once('error', reject)
    server.listen({ host, port: 0 }, () => {
      const at = server.address()
      server.close(() => resolve(typeof at === 'object' && at !== null ? at.address : host))
    })
  })
}

function systemError(errno: number, address: string): Error {
  const code = getSystemErrorName(-errno)
  return Object.assign(new Error(`${code}: cannot listen on ${address}`), { code, errno: -errno })
}

/** The names of a version's `listen` entries, by the keys of their sockets. */
export type ListenNames = Readonly<Record<string, string>>

/**
 * The `listen` entry of the active version that a connection belongs to, or null if it has none. A connection outlasts the socket
 * that accepted it if another covers its address, as after a change from 127.0.0.1 to 0.0.0.0.
 */
export function listenName(
  names: ListenNames | undefined,
  key: string,
  client: Socket
): string | null {
  if (names === undefined) return key
  return names[key] ?? Object.entries(names).find(([other]) => covers(other, client))?.[1] ?? null
}

function covers(address: string, { localAddress = '', localPort }: Socket): boolean {
  const { host, port } = splitAddress(address)
  return port === localPort && ['0.0.0.0', '::', plainAddress(localAddress)].includes(host)
}
