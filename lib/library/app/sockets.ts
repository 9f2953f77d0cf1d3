/** Listening sockets inherited from the node. */
import { Server, type ListenOptions } from 'node:net'
import { track } from './drain.ts'

const firstFd = 3

/** A listening socket that this process was started with. */
export interface Inherited {
  readonly name: string
  readonly fd: number
  /**
   * Duplicates of `fd`. Node cannot pause accepting, so pausing closes one and resuming uses the
   * next.
   */
  readonly spares: readonly number[]
}

/**
 * The inherited sockets by name (`LISTEN_FDS`, `LISTEN_FDNAMES`, `OTA_SPARE_FDS`). Empty if there
 * are none or `LISTEN_PID` names another process.
 */
export function sockets(env: NodeJS.ProcessEnv = process.env): ReadonlyMap<string, Inherited> {
  const count = Number(env['LISTEN_FDS'] ?? 0)
  const inherited = new Map<string, Inherited>()
  if (Number(env['LISTEN_PID']) !== process.pid || !Number.isInteger(count)) return inherited
  const names = (env['LISTEN_FDNAMES'] ?? '').split(':')
  const spareFds = (env['OTA_SPARE_FDS'] ?? '').split(',').filter((text) => text !== '')
  for (let index = 0; index < count; index++) {
    const name = names[index] ?? ''
    // Spares are listed round-robin, in socket order.
    const spares = spareFds.map(Number).filter((_, position) => position % count === index)
    inherited.set(name, { name, fd: firstFd + index, spares })
  }
  return inherited
}

/** An inherited socket or an address to bind. */
type ListenTarget = { readonly fd: number } | ListenOptions

/** Pauses and resumes accepting on a server without affecting existing connections. */
export class Door {
  readonly #server: Server
  readonly #targets: (ListenTarget | null)[]
  #open = false

  /**
   * `name` is a key of `listen` in `ota.json`; `fallback` is the address to bind if that socket was
   * not inherited. Starts tracking the server (see `track`).
   */
  constructor(server: Server, name: string, fallback: ListenOptions | null = null) {
    track(server)
    this.#server = server
    const inherited = sockets().get(name)
    this.#targets =
      inherited === undefined
        ? [fallback]
        : [inherited.fd, ...inherited.spares].map((fd) => ({ fd }))
  }

  /**
   * Starts accepting; idempotent. Returns false if no descriptor is left, in which case the process
   * must be restarted. Rejects if listening fails.
   */
  async open(): Promise<boolean> {
    if (this.#open) return true
    const [target] = this.#targets
    if (target === null || target === undefined) return false
    // A descriptor can be used only once; an address can be bound again.
    if ('fd' in target) this.#targets.shift()
    this.#open = true
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', reject)
      this.#server.listen(target, () => {
        this.#server.off('error', reject)
        resolve()
      })
    })
    return true
  }

  /** Stops accepting. Existing connections are still served. */
  shut(): void {
    if (!this.#open) return
    this.#open = false
    // Not `http.Server.close`, which ends idle connections at once: their next request is lost.
    Server.prototype.close.call(this.#server)
  }
}
