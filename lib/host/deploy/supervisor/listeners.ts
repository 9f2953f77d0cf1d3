import type { Log } from '../../../core/base/ports.ts'
import type { SlotName } from '../../../core/cutover/state.ts'
import { clientAddressWarning } from '../../../core/records/ota-json/client-address.ts'
import type { ServingMode, SlotView } from '../../launcher/types.ts'
import { type LauncherClient, unlessRefused } from '../../launcher/client.ts'
import { queueMaxMs } from '../../launcher/sockets/routing.ts'
import { readListeners, type TcpListener } from '../../system/proc.ts'
import type { RunSpec } from '../spec/runspec-format.ts'
import { toLoopback } from './app-process.ts'

/** Manages the addresses that the launcher listens on for the app. */
export class Listeners {
  readonly #client: Pick<LauncherClient, 'request'>
  readonly #log: Log
  /** The bound address of each entry, which differs for port 0 and for a socket from systemd. */
  readonly #addresses = new Map<string, string>()
  /** The listen names whose hidden client addresses have been logged. */
  readonly #hidingClients = new Set<string>()
  readonly #warnings = new Map<string, readonly string[]>()

  constructor(client: Pick<LauncherClient, 'request'>, log: Log) {
    this.#client = client
    this.#log = log
  }

  /** Records where the launcher listens for the version that it serves. */
  adopt({ listen }: RunSpec, bound: Readonly<Record<string, string>>): void {
    for (const { name, address } of listen)
      this.#addresses.set(`${name}=${address}`, bound[name] ?? address)
  }

  /** Has the launcher listen as the release asks. Throws `LauncherRefusal`. */
  async open(spec: RunSpec): Promise<void> {
    const how: ServingMode = spec.passes ? 'pass' : spec.hold ? 'hold' : 'relay'
    if (!spec.proxy && !spec.passes) {
      // The app binds these itself, so the launcher must release them.
      for (const { name } of spec.listen) await this.#client.request('unlisten', { name })
      return
    }
    for (const { name, address, proxyProtocol } of spec.listen) {
      // Without `waitMs`, a launcher of 0.34.0 queues a request for only ten seconds.
      const request = { name, addr: address, how, waitMs: queueMaxMs }
      const { addr: bound } = await this.#client.request('listen', request)
      this.#addresses.set(`${name}=${address}`, bound)
      this.#log('listening', { name, address: bound })
      const host = bound.slice(0, bound.lastIndexOf(':'))
      const text = how === 'relay' ? clientAddressWarning({ name, host, proxyProtocol }) : null
      if (text === null) this.#hidingClients.delete(name)
      else if (!this.#hidingClients.has(name)) {
        this.#hidingClients.add(name)
        this.#log('client-address-hidden', { name, text })
      }
    }
  }

  /** Whether no other program has taken a private port. */
  async isOwn(slot: SlotName): Promise<boolean> {
    return (await unlessRefused(this.#client.request('confirm', { slot })))?.isOwn !== false
  }

  /** To be called once a process listens on its private `ports`. */
  checkPrivatePorts(release: string, { host, ports }: Pick<SlotView, 'host' | 'ports'>): void {
    // Only this machine has a route to a process with an address of its own.
    const warnings = host === undefined ? privatePortWarnings(ports) : []
    for (const text of warnings) this.#log('private-port-exposed', { text })
    if (warnings.length > 0) this.#warnings.set(release, warnings)
    else this.#warnings.delete(release)
  }

  /** About the private ports of the latest process of a release. */
  warningsOf(release: string): readonly string[] {
    return this.#warnings.get(release) ?? []
  }

  /** The probe address of each listen entry, given the process's private `ports`. */
  addressesOf(
    { listen, passes }: RunSpec,
    { host = '127.0.0.1', ports }: Pick<SlotView, 'host' | 'ports'>
  ): Readonly<Record<string, string>> {
    const addresses = listen.map(({ name, address }) => {
      const port = ports[name]
      const bound = passes ? (this.#addresses.get(`${name}=${address}`) ?? address) : address
      return [name, port === undefined ? toLoopback(bound) : `${host}:${port}`] as const
    })
    return Object.fromEntries(addresses)
  }
}

/** One warning for each of the `ports`, by listen name, that is bound beyond loopback. */
function privatePortWarnings(ports: Readonly<Record<string, number>>): readonly string[] {
  const entries = Object.entries(ports)
  const exposed = entries.length === 0 ? [] : readListeners().filter((item) => !isLoopback(item))
  return entries
    .filter(([, port]) => exposed.some((listener) => listener.port === port))
    .map(
      ([name, port]) =>
        `the app's private port ${port} for "${name}" is open to other machines, which can bypass ` +
        'the proxy and forge their address: bind the app to 127.0.0.1, or block the port in a firewall'
    )
}

/** 127.0.0.0/8, also mapped to IPv6, or ::1. */
function isLoopback({ address }: TcpListener): boolean {
  return /^(?:(?:0{20}ffff)?7f.{6}|0{31}1)$/.test(address)
}
