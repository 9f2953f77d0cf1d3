/** The person who runs one node. Each command that the node accepts is noted in its wishes. */
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { SECOND } from '../../../../lib/core/base/units.ts'
import type { VoteChoice } from '../../../../lib/core/rollout/approval/votes.ts'
import type { Node } from '../../../../lib/daemon/node/node.ts'
import type { ApplyOptions } from '../../../../lib/daemon/node/operator/overrides.ts'
import type { Published } from '../published.ts'
import type { NodeHost } from '../server.ts'
import type { Settings } from '../wishes.ts'
import type { InputFleet } from './input-fleet.ts'
import { operatedApp } from './operated-app.ts'

export class Operator {
  readonly host: NodeHost
  readonly #world: InputFleet

  constructor(world: InputFleet, host: NodeHost) {
    this.#world = world
    this.host = host
  }

  /** Returns whether the node has accepted the command. */
  async run(text: string, command: (node: Node) => Promise<unknown>): Promise<boolean> {
    const { host } = this
    try {
      await command(host.node!)
    } catch (error) {
      if (!isOtaError(error)) throw error
      this.#world.log(`${host.name} refuses ${text}: ${error.message}`)
      return false
    }
    host.wishes.changedMs = this.#world.network.nowMs
    this.#world.log(`${host.name}: ${text}`)
    return true
  }

  async apply(release: Published, options: ApplyOptions): Promise<void> {
    const { wishes } = this.host
    const flags = `${options.now ? ' --now' : ''}${options.skipWindow ? ' --skip-window' : ''}`
    await this.run(`apply ${release.seq}${flags}`, async (node) => {
      // The release can start before the command returns.
      const granted = [
        wishes.applied,
        ...(options.now ? [wishes.appliedNow] : []),
        ...(options.skipWindow ? [wishes.skipsWindow] : [])
      ].filter((releases) => !releases.has(release))
      for (const releases of granted) releases.add(release)
      await node.apply(release.name, options).catch((error: unknown) => {
        for (const releases of granted) releases.delete(release)
        throw error
      })
      if (options.now) wishes.rejected.delete(release)
    })
  }

  async vote(release: Published, choice: VoteChoice): Promise<void> {
    if (await this.run(`vote ${choice}`, (node) => node.vote(release.name, choice, '')))
      this.#world.onVote(this.host, release, choice)
  }

  async label(site: string): Promise<void> {
    if (await this.run(`label site=${site}`, (node) => node.label({ site })))
      this.host.wishes.site = site
  }

  async pin(release: Published | null): Promise<void> {
    if (await this.run(`pin ${release?.seq}`, (node) => node.pin(release?.name ?? null)))
      this.host.wishes.pinned = release
  }

  async skip(release: Published, isOn: boolean): Promise<void> {
    const text = `${isOn ? 'skip' : 'unskip'} ${release.seq}`
    if (await this.run(text, (node) => node.skip(release.name, isOn)))
      this.host.wishes.skipped[isOn ? 'add' : 'delete'](release)
  }

  async clear(release: Published): Promise<void> {
    if (await this.run(`quarantine clear ${release.seq}`, (node) => node.clear(release.name)))
      this.host.wishes.rejected.delete(release)
  }

  /** Changes the configuration, and returns how to change it back. */
  async configure(changes: Settings, keepsApp: boolean): Promise<() => Promise<void>> {
    const { wishes } = this.host
    const set = (settings: Settings) =>
      this.restart(keepsApp, () => {
        this.#world.log(`${this.host.name} has the settings ${JSON.stringify(settings)}`)
        wishes.settings = settings
        this.host.sharesStatus = settings.status !== 'off'
      })
    await set({ ...wishes.settings, ...changes })
    const others = () => Object.entries(wishes.settings).filter(([key]) => !(key in changes))
    return async () => await set(Object.fromEntries(others()))
  }

  /** Restarts the service, or only the daemon. `change` is called while the node is down. */
  async restart(keepsApp: boolean, change: () => unknown): Promise<void> {
    const { host } = this
    const app = operatedApp(host)
    await this.#world.takeDown(host)
    app.outlivesDaemon = keepsApp && app.canOutliveDaemon
    await change()
    host.wishes.changedMs = this.#world.network.nowMs
    await this.#world.network.run(SECOND)
    await host.boot()
    // An app that has outlived its daemon serves again without a start.
    this.#world.network.clock.after(2 * SECOND, () => this.#world.checker.observe())
  }
}
