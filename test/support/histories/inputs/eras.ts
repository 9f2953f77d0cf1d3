/** One era, which begins when the app's counter reaches a value. */
import type { Era } from '../../../../lib/core/records/authority/era.ts'
import type { EraPorts } from '../../../../lib/daemon/node/eras/ports.ts'
import * as build from '../../core/statements.ts'
import type { Published } from '../published.ts'
import type { World } from '../world.ts'

export class Eras {
  readonly name = 'fork-one'
  /** The app's counter, which is the same on all nodes. */
  height = 0
  /** The number of the first build that lists the era. It is fixed by the announcement. */
  supportedFrom = 1
  last: Era['action'] | null = null
  readonly #world: World
  #seq = 0

  constructor(world: World) {
    this.#world = world
  }

  readonly ports: EraPorts = {
    supportedBy: async (name) => (this.lacks(this.#world.checker.find(name)!) ? [] : [this.name]),
    counters: async () => ({ height: this.height }),
    notifyApp: async () => {}
  }

  lacks({ build: { number } }: Published): boolean {
    return number < this.supportedFrom
  }

  async sign(action: Era['action']): Promise<void> {
    const { team, network } = this.#world
    await team.openLaptop()
    const date = { source: 'counter', counter: 'height', at: 1, onShort: 'force' } as const
    const fields = { head: team.head(), name: this.name, action, seq: ++this.#seq }
    const era = build.makeEra(network.founded.id, { ...fields, ...(action === 'date' && date) })
    await team.commit(team.laptop, build.signEra(network.founded.id, era, team.signers))
    this.last = action
  }
}
