/** A world whose nodes see each other's status. */
import { SECOND } from '../../../lib/core/base/units.ts'
import type { StatusReport } from '../../../lib/core/records/status-report.ts'
import { findSuspenders } from '../../../lib/core/rollout/progress/suspenders.ts'
import type { Process } from './network.ts'
import type { Server } from './server.ts'
import { World } from './world.ts'

export class StatusWorld extends World {
  readonly #statuses = new Map<Server, { atMs: number; report: StatusReport }>()

  isNew(release: unknown): boolean {
    return this.checker.find(release)?.seq === 2
  }

  override async equip(server: Server, process: Process) {
    const list = () =>
      [...this.#statuses].map(([{ key }, { atMs, report }]) => ({
        key: key!,
        ageMs: this.network.nowMs - atMs,
        report
      }))
    const suspendersOf = (release: Uint8Array, isForFollower: boolean) =>
      findSuspenders(list(), release, isForFollower)
    Object.assign(process.status, { refresh: () => this.#publishStatus(server) })
    Object.assign(process.status.table, { list, suspendersOf })
    return await super.equip(server, process)
  }

  override onEvent(server: Server, event: string, facts: Readonly<Record<string, unknown>>): void {
    if (event === 'edge' || event === 'analysis') this.#publishStatus(server)
    if (!this.isNew(facts['release'])) return
    const details = ['state', 'phase', 'result', 'reason', 'row'].map((name) => facts[name])
    this.log(`${server.name} ${event} ${details.filter(Boolean).join(' ')}`)
  }

  #publishStatus(server: Server): void {
    const publish = async (): Promise<void> => {
      if (server.node === null || server.role === 'follower') return
      this.#statuses.set(server, { atMs: this.network.nowMs, report: await server.report() })
    }
    this.network.after(SECOND, () => void publish())
  }
}
