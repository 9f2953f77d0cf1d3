/** An app with several routes, which notes what its users really get. */
import { SECOND } from '../../../../lib/core/base/units.ts'
import type { Command } from '../../../../lib/core/cutover/commands.ts'
import type { Measurements, RouteCounts } from '../../../../lib/core/records/measurement.ts'
import { addRouteCounts, emptyRoute } from '../../../../lib/core/rollout/analysis/sample.ts'
import type { LauncherView, SlotView } from '../../../../lib/host/launcher/types.ts'
import { route } from '../../core/analysis.ts'
import { IncidentApp } from '../incident-app.ts'
import type { Host } from '../network.ts'
import { VariablesWiring } from '../variables-wiring.ts'
import { isWrong } from './secret.ts'
import type { WordsWorld } from './types.ts'

/** By name, each route's share of the requests. Only the second build has the wish list. */
const shares = { 'GET /cart': 0.5, 'POST /pay': 0.2, 'GET /products': 0.2, 'GET /wishlist': 0.1 }
export const routeNames = Object.keys(shares)
const usualMs = 40
const slowFactor = 9

export class WordsApp extends IncidentApp {
  /** The routes that have ever failed a request or been slow, and when any last did. */
  readonly troubledRoutes = new Set<string>()
  failedMs = -Infinity
  slowMs = -Infinity
  /** Null in a history without variables. */
  readonly variables: VariablesWiring | null
  readonly #world: WordsWorld
  readonly #served = new WeakMap<object, { sinceMs: number; routes: Map<string, RouteCounts> }>()
  #countedMs = 0

  constructor(server: Host, world: WordsWorld) {
    super(server, world)
    this.#world = world
    this.variables = world.changes.hasSecret ? new VariablesWiring(this, server) : null
  }

  override async append(...args: Parameters<IncidentApp['append']>): Promise<void> {
    await super.append(...args)
    this.variables?.onStep(args[0], args[1])
  }

  /** A note's replayed state would mislead the handover of settings. */
  override async note(key: string, text: string): Promise<void> {
    if (this.variables === null) await super.note(key, text)
    else this.notes.set(key, text)
  }

  override perform(command: Command): boolean {
    return this.variables?.perform(command, () => super.perform(command)) ?? super.perform(command)
  }

  override tell(event: Parameters<IncidentApp['tell']>[0]): void {
    if (event.tag === 'exited') this.#world.count('the app exits')
    super.tell(event)
  }

  override count(): void {
    super.count()
    const { network, traffic } = this.#world
    const seconds = Math.floor((network.nowMs - this.#countedMs) / SECOND)
    this.#countedMs += seconds * SECOND
    const process = this.routed === null ? null : this.slots[this.routed]
    if (process?.status !== 'healthy' || seconds === 0) return
    const served = this.#served.get(process) ?? { sinceMs: network.nowMs, routes: new Map() }
    this.#served.set(process, served)
    for (const [name, share] of Object.entries(shares)) {
      const requests = Math.round(seconds * traffic * share)
      const counts = this.#answer(name, requests, process.release, network.nowMs - served.sinceMs)
      served.routes.set(name, addRouteCounts(served.routes.get(name) ?? emptyRoute, counts))
    }
  }

  override measure(): Measurements {
    const { apps, split } = super.measure()
    const routesOf = (slot: 'a' | 'b') => this.#served.get(this.slots[slot]!)?.routes ?? []
    return {
      apps: apps.map((app) => ({ ...app, routes: Object.fromEntries(routesOf(app.slot)) })),
      split
    }
  }

  override async view(): Promise<LauncherView> {
    const viewOf = (slot: 'a' | 'b') =>
      this.slots[slot] && ({ pid: 3, exits: [] } as unknown as SlotView)
    return { ...(await super.view()), slots: { a: viewOf('a'), b: viewOf('b') } }
  }

  #answer(name: string, requests: number, release: string, ageMs: number): RouteCounts {
    const { changes, network, isDatabaseDown, isDown } = this.#world
    const isSecond = this.#world.buildOf(release).number === 2
    const note = (counts: RouteCounts): RouteCounts => {
      this.troubledRoutes.add(name)
      this[counts.failures > 0 ? 'failedMs' : 'slowMs'] = network.nowMs
      return counts
    }
    if (name === 'GET /wishlist') {
      // Clients learn of the route from the second release, and keep asking for it.
      if (changes.missingRoute === null || this.#world.seqOf(release) === 1) return emptyRoute
      if (!isSecond && changes.missingRoute === 404) return route(0, 0, { refusals: requests })
      if (!isSecond) return note(route(0, 0, { failures: requests }))
    }
    const cannotPay = this.failsRequests(release) || isWrong(this.variables?.env)
    if (isDatabaseDown || (name === 'POST /pay' && cannotPay))
      return note(route(0, 0, { failures: requests }))
    const isSlow =
      (changes.hasSlowQuery && this.fails(release)) ||
      (isSecond && !isDown && ageMs < changes.coldMs)
    if (name === 'GET /products' && isSlow) return note(route(requests, slowFactor * usualMs))
    return route(requests, changes.isFaster && isSecond ? usualMs / 2 : usualMs)
  }
}
