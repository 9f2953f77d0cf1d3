/**
 * After a program without SO_REUSEADDR has stopped, Linux keeps its port for a minute, as long as
 * its closed connections are in TIME_WAIT. Until then no version of it can start.
 */
import { readDescriptorTargets, readListenersQuickly, withDescendants } from '../system/proc.ts'
import { splitAddress } from './listening-sockets.ts'
import { hostOf } from './port-owner.ts'
import { isTaken } from './ports.ts'

/** A connection can stay in FIN_WAIT2 for a minute before it enters TIME_WAIT. */
const waitMaxMs = 125_000
/** From here on, the kernel may have chosen the port, and would give the next process another. */
const firstEphemeralPort = 32_768

interface Address {
  readonly host: string
  readonly port: number
}

/** Delays the starts of one process until the ports that it opens itself can be bound. */
export class LingeringPorts {
  /** Those of its last stopped version, which `ota.json` need not declare. */
  #observed: readonly Address[] = []
  #waiting: { readonly sinceMs: number; lastMs: number } | null = null

  /** To be called before the process is stopped. */
  observe(pid: number): void {
    const open = new Set(
      [...withDescendants(pid)].flatMap((one) => readDescriptorTargets(one) ?? [])
    )
    this.#observed = readListenersQuickly()
      .filter(({ socket, port }) => open.has(socket) && port < firstEphemeralPort)
      .map((listener) => ({ host: hostOf(listener), port: listener.port }))
  }

  /** Whether the process must not start yet. `explain` is called once for each wait. */
  async mustWait(declared: readonly string[], explain: (text: string) => void): Promise<boolean> {
    const port = await findLingering([...declared.map(splitAddress), ...this.#observed])
    const nowMs = performance.now()
    if (port === null) this.#waiting = null
    else if (this.#waiting === null || nowMs - this.#waiting.lastMs > waitMaxMs) {
      this.#waiting = { sinceMs: nowMs, lastMs: nowMs }
      explain(
        `the start waits for port ${port}, which closed connections hold for a minute; SO_REUSEADDR in the app avoids this`
      )
    } else this.#waiting.lastMs = nowMs
    return this.#waiting !== null && nowMs - this.#waiting.sinceMs < waitMaxMs
  }
}

/** A port with a listener will not become free, and the start reports that. */
async function findLingering(addresses: readonly Address[]): Promise<number | null> {
  const listeners = addresses.length === 0 ? [] : readListenersQuickly()
  for (const { host, port } of addresses) {
    if (port === 0 || listeners.some((listener) => listener.port === port)) continue
    // With both options, a bind fails only if the closed sockets had neither.
    if (await isTaken({ host, port, reusePort: true })) return port
  }
  return null
}
