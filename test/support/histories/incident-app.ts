/** An app whose second build has a release command, a further route and a higher speed. */
import { SECOND } from '../../../lib/core/base/units.ts'
import type { Command } from '../../../lib/core/cutover/commands.ts'
import type { AppMeasurement, Measurements } from '../../../lib/core/records/measurement.ts'
import { route } from '../core/analysis.ts'
import type { Host } from './network.ts'
import { OutageApp, type OutageWorld } from './outage-app.ts'

/** How the second build differs from the first. */
export interface Changes {
  readonly migration: 'none' | 'harmless' | 'breaks-old'
  /** What the first build answers on the route that the second one adds. */
  readonly missingRoute: null | 404 | 500
  readonly isFaster: boolean
}

interface IncidentAppWorld extends OutageWorld {
  readonly changes: Changes
  readonly isDown: boolean
  seqOf(release: string | null | undefined): number
  onMigrated(): void
}

const commandMs = 2 * SECOND
const repeatMs = 5 * SECOND

export class IncidentApp extends OutageApp {
  /** When it last downloaded, checked or started each release. */
  readonly workedOnMs = new Map<string, number>()
  readonly #world: IncidentAppWorld
  #migratedOp: number | null = null

  constructor(server: Host, world: IncidentAppWorld) {
    super(server, world)
    this.#world = world
  }

  isCommandDue(op: number, release: string): boolean {
    const world = this.#world
    return (
      world.changes.migration !== 'none' && world.seqOf(release) === 2 && op !== this.#migratedOp
    )
  }

  override perform(command: Command): boolean {
    const { network } = this.#world
    if (command.tag === 'start' || command.tag === 'shadow' || command.tag === 'release-command')
      this.workedOnMs.set(command.release, network.nowMs)
    if (command.tag !== 'release-command') return super.perform(command)
    network.clock.after(commandMs, () => this.#endCommand(command.op))
    return true
  }

  override measure(): Measurements {
    const { apps, split } = super.measure()
    return { apps: apps.map((app) => ({ ...app, routes: this.#routesOf(app) })), split }
  }

  protected override get logsConnectionError(): boolean {
    return this.#world.isDown && super.logsConnectionError
  }

  /** As the host does, it repeats a command that cannot reach its database. */
  #endCommand(op: number): void {
    const { isDown, network } = this.#world
    const current = this.state.op
    if (current?.op !== op) return
    if (isDown) {
      this.workedOnMs.set(current.release, network.nowMs)
      return void network.clock.after(repeatMs, () => this.#endCommand(op))
    }
    this.#migratedOp = op
    this.#world.onMigrated()
    this.tell({ tag: 'release-command-done', op })
  }

  /** Clients learn of the new route from the second release, and keep asking for it. */
  #routesOf({ release, routes }: AppMeasurement): NonNullable<AppMeasurement['routes']> {
    const { missingRoute, isFaster } = this.#world.changes
    const seq = this.#world.seqOf(release)
    const { successes, failures } = routes!['GET /']!
    const ms = isFaster && seq !== 2 ? 400 : 40
    const home = { 'GET /': route(successes, ms, { failures }) }
    if (missingRoute === null || seq === 1) return home
    const requests = Math.floor((successes + failures) / 4)
    const missing = missingRoute === 404 ? { refusals: requests } : { failures: requests }
    return { ...home, 'GET /wishlist': seq === 2 ? route(requests, ms) : route(0, ms, missing) }
  }
}
