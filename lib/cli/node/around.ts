import type { Authority } from '../../authority/authority.ts'
import type { Clock } from '../../base/ports.ts'
import type { Pool } from '../../crowd/pool.ts'
import type { Mirrors } from '../../feed/mirror/mirrors.ts'
import type { Store } from '../../feed/store.ts'
import type { Wire } from '../../gossip/wire.ts'
import type { Identity } from '../../replica/identity.ts'
import type { MachineNames, MachineView } from './machine.ts'
import type { ParamsChange } from './params.ts'
import type { OwnView } from './own/view.ts'

/** What is asked beside the conductor. */
export interface Around {
  readonly clock: Clock
  readonly identity: Identity
  readonly authority: Pick<Authority, 'believed' | 'height'>
  readonly pool: Pool
  readonly store: Pick<Store, 'feeds'>
  readonly wire: Pick<Wire, 'peers' | 'search' | 'rung' | 'behind'>
  readonly mirrors: Pick<Mirrors, 'views'>
  /** Looks at what holds the app; asked for status alone. */
  readonly machine: (names: MachineNames) => Promise<MachineView>
  /** Ends launcher and daemon; `keep`: without the app, whose process number it tells. */
  readonly quit: (how: { readonly keep: boolean }) => Promise<number | null>
  /** What a release does to the parameters of the one that runs. */
  readonly params: (about: string | null, running: string | null) => Promise<ParamsChange | null>
  /** Where the daemon itself comes from; null: from its package alone. */
  readonly self: () => Promise<OwnView | null>
}
