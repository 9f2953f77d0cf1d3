import type { Log } from '../../base/ports.ts'
import type { Serving } from '../launcher/config.ts'
import type { LauncherClient } from './client.ts'
import { local } from './running.ts'
import type { RunSpec } from './runspec.ts'

/** What the launcher listens on for the app, and the addresses that came of it. */
export class Listening {
  readonly #client: Pick<LauncherClient, 'request'>
  readonly #log: Log
  /** By the name of the listen entry; a port of 0 is a real one here. */
  readonly #addresses = new Map<string, string>()

  constructor(client: Pick<LauncherClient, 'request'>, log: Log) {
    this.#client = client
    this.#log = log
  }

  /** Takes over what the launcher listens on already. */
  adopt(listens: Readonly<Record<string, string>>): void {
    for (const [name, address] of Object.entries(listens)) this.#addresses.set(name, address)
  }

  /** Has the launcher listen as the release asks. Throws `LauncherRefusal`. */
  async open(spec: RunSpec): Promise<void> {
    const how: Serving = spec.passes ? 'pass' : spec.hold ? 'hold' : 'relay'
    if (!spec.proxy && !spec.passes) {
      // It binds them by itself: nobody else may hold them.
      for (const { name } of spec.listen) await this.#client.request('unlisten', { name })
      return
    }
    for (const { name, address } of spec.listen) {
      const asked = { name, addr: address, how, waitMs: spec.maxPauseMs ?? 0 }
      const answer = await this.#client.request('listen', asked)
      this.#addresses.set(name, String(answer['addr']))
      this.#log('listening', { name, address: String(answer['addr']) })
    }
  }

  /** Where a process itself can be asked, by listen entry; `ports`: those it was given. */
  addressesOf(
    { listen, passes }: RunSpec,
    ports: Readonly<Record<string, number>>
  ): Readonly<Record<string, string>> {
    const addresses = listen.map(({ name, address }) => {
      const port = ports[name]
      const held = passes ? (this.#addresses.get(name) ?? address) : address
      return [name, port === undefined ? local(held) : `127.0.0.1:${port}`] as const
    })
    return Object.fromEntries(addresses)
  }
}
