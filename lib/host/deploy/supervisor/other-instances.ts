import { join } from 'node:path'
import { SECOND } from '../../../core/base/units.ts'
import type { PartFault } from '../../../core/records/node-faults.ts'
import type { Probe } from '../../../core/records/ota-json/probes.ts'
import { splitAddress } from '../../launcher/sockets/listening.ts'
import {
  findHolder,
  listenersAt,
  listensItself,
  ownProcesses
} from '../../launcher/sockets/port-owner.ts'
import type { HomeContext } from '../spec/installation.ts'
import type { RunSpec } from '../spec/runspec-format.ts'

/** A starting app is probed ten times as often, and reading the host's sockets takes milliseconds. */
const recheckMs = SECOND

/** Says whether the result of a probe comes from another instance, and so means nothing. */
export type ProbeFilter = (probe: Probe, hasPassed: boolean) => boolean

/**
 * Notices that another instance of the app's program answers on a probed port. That happens when an
 * operator moves a second instance to other ports in the program's own settings. The finding lasts
 * while the port is free, so that a restart of the other instance is no failure of this app.
 */
export class OtherInstances {
  readonly #deps: HomeContext
  /** By address, the name of its `listen` entry. */
  readonly #found = new Map<string, string>()

  constructor(deps: HomeContext) {
    this.#deps = deps
  }

  get faults(): readonly PartFault[] {
    return [...this.#found].map(([address, listener]) => {
      const { port } = splitAddress(address)
      return { part: 'probe', number: port, code: 'EADDRINUSE', listener }
    })
  }

  /** Call it for each process. */
  watch(spec: RunSpec, addresses: Readonly<Record<string, string>>): ProbeFilter {
    const probed = probedAddresses(spec, addresses)
    for (const [address, name] of this.#found)
      if (probed.get(name) !== address) this.#found.delete(address)
    const lateMs = this.#deps.clock.steadyMs() + spec.startTimeoutMs
    const checks = new Map<string, { sockets: string | null; atMs: number; hasPassed: boolean }>()
    return (probe, hasPassed) => {
      const [name = ''] = probedEntry(probe, addresses)
      const address = probed.get(name)
      if (address === undefined) return false
      const [last, atMs] = [checks.get(name), this.#deps.clock.steadyMs()]
      // A port that keeps answering has kept its owner.
      const isSettled = hasPassed && !this.#found.has(address) && last?.sockets !== null
      if (last?.hasPassed !== hasPassed || (!isSettled && atMs - last.atMs >= recheckMs)) {
        const sockets = this.#check(name, address, last?.sockets, atMs >= lateMs)
        checks.set(name, { sockets, atMs, hasPassed })
      }
      return this.#found.has(address)
    }
  }

  /**
   * Returns a key of the sockets at the address. Their owner is looked up only if that is new. Null if
   * it is too early to tell, because a script may have yet to start the app's program.
   */
  #check(
    name: string,
    address: string,
    known: string | null | undefined,
    isLate: boolean
  ): string | null {
    const { home, log } = this.#deps
    const listeners = listenersAt(address)
    const sockets = listeners.map(({ socket }) => socket).join()
    if (sockets === '' || sockets === known) return sockets
    const own = ownProcesses(join(home.run, 'pids'))
    const holder = findHolder(listeners, own)
    if (holder === 'unknown' && !isLate && !listensItself(own)) return null
    if (holder !== 'instance') this.#found.delete(address)
    else if (!this.#found.has(address)) {
      this.#found.set(address, name)
      const text = `another instance of the program answers at ${address}, so this node cannot probe its app; stop that copy, or if both should run, pass the app's own address with --listen ${name}=tcp:HOST:PORT`
      log('other-instance', { name, address, text })
    }
    return sockets
  }
}

/** By `listen` name. Behind a proxy or with passed sockets, the launcher owns the ports. */
export function probedAddresses(
  { proxy, passes, probes }: RunSpec,
  addresses: Readonly<Record<string, string>>
): ReadonlyMap<string, string> {
  const names = proxy || passes ? [] : probes.flatMap((probe) => probedEntry(probe, addresses))
  return new Map(Object.entries(addresses).filter(([name]) => names.includes(name)))
}

/** The `listen` entry that a probe connects to. For a command, that is known only if it has the port. */
function probedEntry(probe: Probe, addresses: Readonly<Record<string, string>>): readonly string[] {
  if (probe.tag !== 'command') return 'listen' in probe ? [probe.listen] : []
  const words = new Set(probe.run.flatMap((argument) => argument.split(/[^\w.]/)))
  return Object.entries(addresses)
    .flatMap(([name, address]) => (words.has(String(splitAddress(address).port)) ? [name] : []))
    .slice(0, 1)
}
