import { spawn } from 'node:child_process'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { getSystemErrorName } from 'node:util'
import { OtaError } from '../../core/base/errors.ts'
import { runningNode } from './running-node.ts'
import { addressOf, bindRaw, canBind, isRaw, rawOf, type RawSocket } from './raw-socket.ts'

export const defaultBacklog = 1_024
const firstInherited = 3
const helper = join(import.meta.dirname, 'lend.js')

interface Listener {
  readonly socket: RawSocket
  readonly address: string
  /** Inherited from the service manager, which also holds it. */
  readonly isInherited: boolean
}

/**
 * Holds listening sockets without accepting on them. Any process with a copy can serve, and
 * connections queue while none does.
 */
export class ListeningSockets {
  readonly #listeners = new Map<string, Listener>()
  readonly #inherited: ReadonlyMap<string, Listener>

  /** Adopts sockets passed by the service manager. */
  constructor(env: NodeJS.ProcessEnv = process.env) {
    this.#inherited = inherited(env)
    // Child processes must not claim them.
    for (const key of ['LISTEN_FDS', 'LISTEN_FDNAMES', 'LISTEN_PID']) delete env[key]
  }

  /** Whether the service manager passed a socket with this name. */
  isInherited(name: string): boolean {
    return this.#inherited.has(name)
  }

  /** The file descriptor of the socket `name`, if it is open. */
  descriptor(name: string): number | undefined {
    return this.#listeners.get(name)?.socket.fd
  }

  /** The handle of the socket `name`, if it is open. */
  raw(name: string): RawSocket | undefined {
    return this.#listeners.get(name)?.socket
  }

  /**
   * Listens under `name` and returns the bound address. Idempotent; a new address replaces the old
   * one. Rejects with the system error, or `UNSUPPORTED` if this Node cannot bind without
   * accepting.
   */
  async listen(name: string, address: string, backlog = defaultBacklog): Promise<string> {
    const current = this.#listeners.get(name)
    if (current !== undefined && (current.isInherited || sameAddress(current.address, address))) {
      return current.address
    }
    const passed = this.#inherited.get(name)
    const found = passed ?? { ...(await bindAndListen(address, backlog)), isInherited: false }
    this.#listeners.set(name, found)
    // Close the old socket only once the new one is open.
    current?.socket.close()
    return found.address
  }

  /** Keeps a duplicate of a socket created elsewhere in this process. */
  async adopt(name: string, socket: RawSocket): Promise<void> {
    const address = addressOf(socket)
    if (address === null) throw new Error(`the socket of "${name}" has no address`)
    this.#listeners.get(name)?.socket.close()
    this.#listeners.set(name, { socket: await duplicate(socket), address, isInherited: false })
  }

  /** Duplicates the socket `name`, if it is open. */
  async copy(name: string): Promise<RawSocket | undefined> {
    const current = this.#listeners.get(name) ?? this.#inherited.get(name)
    return current === undefined ? undefined : await duplicate(current.socket)
  }

  /** Closes this copy of a socket, unless it is inherited. */
  unlisten(name: string): void {
    const current = this.#listeners.get(name)
    this.#listeners.delete(name)
    if (current?.isInherited === false) current.socket.close()
  }

  close(): void {
    for (const name of this.#listeners.keys()) this.unlisten(name)
  }
}

/** Parses `host:port`, with an IPv6 host in brackets. */
export function splitAddress(address: string): { host: string; port: number } {
  const [, host = '', port = ''] = /^(.*):(\d+)$/.exec(address) ?? []
  return { host: host.replace(/^\[(.*)\]$/, '$1'), port: Number(port) }
}

/** A requested port 0 matches any port. */
export function sameAddress(current: string, requested: string): boolean {
  return (
    current === requested ||
    (requested.endsWith(':0') && current.startsWith(requested.slice(0, -1)))
  )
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
  backlog: number
): Promise<{ socket: RawSocket; address: string }> {
  if (!canBind()) {
    throw new OtaError('UNSUPPORTED', 'this Node cannot pass sockets: the app needs proxy mode', {
      hint: 'set [app] handover = "proxy", or run another version of Node'
    })
  }
  const { host, port } = splitAddress(address)
  const socket = bindRaw(await resolveHost(host), port)
  if (typeof socket === 'number') throw systemError(-socket, address)
  const actual = addressOf(socket)
  // libuv reports EADDRINUSE only on listen; until then the socket just has no address.
  const errno = actual === null ? inUse : await listenInHelper(socket, backlog)
  if (errno === 0 && actual !== null) return { socket, address: actual }
  socket.close()
  throw systemError(errno, address)
}

const inUse = process.platform === 'darwin' ? 48 : 98

/** Calls `listen` in a helper process, so that this one never accepts. Returns the errno or 0. */
async function listenInHelper(socket: RawSocket, backlog: number): Promise<number> {
  const child = spawn(runningNode(), [helper, 'listen', String(backlog)], {
    stdio: ['ignore', 'ignore', 'ignore', socket.fd],
    env: {}
  })
  return await new Promise((resolve, reject) => {
    child.once('error', reject)
    child.once('exit', (code) => resolve(code ?? inUse))
  })
}

/** Node can duplicate a descriptor only by sending it to another process and back. */
async function duplicate(socket: RawSocket): Promise<RawSocket> {
  const child = spawn(runningNode(), [helper, 'copy'], {
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    env: {}
  })
  return await new Promise((resolve, reject) => {
    const failed = (): void => reject(new Error('cannot duplicate the socket'))
    child.once('error', failed)
    child.once('exit', failed)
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
