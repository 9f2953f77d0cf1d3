import type { Clock, Disk, Log } from '../base/ports.ts'
import type { Authority } from '../authority/authority.ts'
import type { Said } from '../authority/said.ts'
import type { Pool } from '../crowd/pool.ts'
import type { Reason } from '../cutover/reasons.ts'
import type { Store } from '../feed/store.ts'
import type { Wire } from '../gossip/wire.ts'
import type { Machine } from '../host/machine.ts'
import type { SourceBuilder } from '../host/source/builder.ts'
import type { Window } from '../records/authority/policy.ts'
import type { ZoneOffset } from '../rollout/decide/windows.ts'
import type { KeyPair } from '../trust/keys.ts'
import type { EraPorts } from './eras/ports.ts'
import type { Readings } from './readings.ts'

/** What the conductor needs of the floor below; real ones come from `cli`, others from `sim`. */
export interface NodePorts {
  readonly clock: Clock
  readonly disk: Disk
  readonly log: Log
}

export interface NodeParts {
  readonly authority: Authority
  readonly pool: Pool
  readonly said: Said
  readonly machine: Pick<
    Machine,
    'home' | 'recovered' | 'notes' | 'onEvent' | 'append' | 'note' | 'perform' | 'view'
  >
  readonly store: Pick<
    Store,
    | 'fetchTree'
    | 'fetchCore'
    | 'blocks'
    | 'rebuild'
    | 'drop'
    | 'openFeeds'
    | 'onBlock'
    | 'onAlarm'
    | 'replicate'
  >
  /** Builds releases that carry their source; absent: all are fetched as they were built. */
  readonly builder?: Pick<SourceBuilder, 'check' | 'build'> | null
  /** Other homes of this machine: what lies there need not be fetched. */
  readonly homes?: readonly string[]
  /** How much depends on the app right now, 0 to 100; absent: nobody says. */
  readonly responsibility?: () => number
  /** Whether two versions at once would need more memory than there is; absent: never. */
  readonly lacksRoom?: () => Promise<boolean>
  /** What the disk lacks for a release, in words, "" for nothing; absent: nobody looks. */
  readonly roomText?: (release: string) => Promise<string>
  /** Reads an installed tree again; a reason if it is not what was signed. Absent: nobody does. */
  readonly verify?: (release: string) => Promise<Reason | null>
  /** What the app reported of itself; absent: policies have no figures of this node. */
  readonly readings?: Readings
  /** What a release lacks on this machine, in words; absent: nobody knows. */
  readonly unfitText?: (release: string) => Promise<string>
  /** What eras need of the machine; absent: none is supported, told or counted. */
  readonly eras?: EraPorts
  readonly wire: Pick<
    Wire,
    | 'publish'
    | 'onStream'
    | 'onChange'
    | 'peers'
    | 'address'
    | 'walk'
    | 'settled'
    | 'coverage'
    | 'clockSkewMs'
    | 'search'
  >
}

/** Who this node is, and what its operator set in the configuration. */
export interface NodeOptions {
  readonly network: Uint8Array
  readonly pair: KeyPair
  /** Invite and certificate as they travel; null: no slot. */
  readonly membership: Uint8Array | null
  readonly platform: string
  readonly channel: string
  readonly tier: 0 | 1 | 2
  readonly level: 'auto' | 'stage' | 'notify'
  /** Organisations that must attest at least, whatever trust and policy ask for; absent: 0. */
  readonly attest?: number
  /** Maintenance windows beside those of a release; absent: none. */
  readonly windows?: readonly Window[]
  /** Time zones, for windows; absent: none is known, and windows in any of them stay closed. */
  readonly zone?: ZoneOffset
  /** Windows hold for urgent releases as well. */
  readonly urgentWaits?: boolean
  /** Before an upgrade: nothing, tell the operator, or wait for `apply`. */
  readonly consent?: 'none' | 'notify' | 'ask'
  /** What runs is not started anew for a comparison, whatever a plan asks of controls. */
  readonly refusesRestart?: boolean
  /** Up to so long this node waits at random before it takes a release, in ms. */
  readonly jitterMs?: number
  /** Version of this program, for releases that require one. */
  readonly daemon: string
  readonly pids: { readonly daemon: number; readonly launcher: number }
}
