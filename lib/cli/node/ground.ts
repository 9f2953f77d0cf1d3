import { join } from 'node:path'
import type { Clock, Dice, Disk, Log } from '../../base/ports.ts'
import { Life } from '../../base/life.ts'
import { Authority } from '../../authority/authority.ts'
import { Pool } from '../../crowd/pool.ts'
import { Mirrors } from '../../feed/mirror/mirrors.ts'
import { Store } from '../../feed/store.ts'
import { parseHostPort } from '../../gossip/door/address.ts'
import type { Wire } from '../../gossip/wire.ts'
import { realClock } from '../../host/clock.ts'
import { realDice } from '../../host/dice.ts'
import { realDisk } from '../../host/disk.ts'
import { compileLess } from '../../host/engine.ts'
import { workAside } from '../../host/work/aside.ts'
import { windowBits } from '../../host/work/memory.ts'
import type { Running } from '../../records/frames/hello.ts'
import { openIdentity, openKeyPair, type Identity } from '../../replica/identity.ts'
import { createNetwork } from '../../replica/network.ts'
import type { Join } from '../../trust/join.ts'
import type { NodeConfig } from './config/schema.ts'
import { passiveOf } from './passive.ts'
import { readTold } from './told.ts'

/** Where a node stands before it takes part: what it is told, and who it is. */
export interface Ground {
  readonly home: string
  readonly config: NodeConfig
  readonly clock: Clock
  readonly dice: Dice
  readonly disk: Disk
  readonly log: Log
  readonly join: Join
  readonly identity: Identity
  readonly authority: Authority
  readonly pool: Pool
  /** Not open yet. */
  readonly mirrors: Mirrors
}

/** Reads keys and statements of a home; throws what `readTold` throws. */
export async function readGround(home: string, config: NodeConfig, log: Log): Promise<Ground> {
  compileLess()
  const clock = realClock()
  const dice = realDice()
  const disk = realDisk()
  await disk.makeFolder(home, 0o711)
  const nowMs = clock.wallMs()
  const { join: found, invite } = await readTold(disk, home, { config, nowMs })
  await disk.makeFolder(join(home, 'daemon'), 0o700)
  const keys = join(home, 'daemon', 'keys')
  const given = { invite, slot: config.slot }
  const identity = await openIdentity({ disk, dice, nowMs }, keys, given)
  const authority = await Authority.open(disk, log, {
    folder: home,
    join: found,
    nowMs: () => clock.wallMs()
  })
  const pool = new Pool(authority.believed, { channel: config.channel, own: identity.pair.key })
  const { urls } = config.mirrors
  const mirrors = new Mirrors({ clock, dice, disk, log }, { urls, network: found.network })
  return { home, config, clock, dice, disk, log, join: found, identity, authority, pool, mirrors }
}

/** A node's cores: a cache beside its plain files, deleted when it does not open. */
export function storeOf(ground: Ground): Store {
  const { clock, dice, disk, log, home, config, identity, mirrors } = ground
  const { upload, seeds } = config.limits
  return new Store(clock, dice, log, {
    disk,
    folder: join(home, 'daemon'),
    cache: true,
    mirrors,
    work: workAside(disk),
    lgwinMax: windowBits(),
    seed: config.swarm.seed,
    ticket: identity.pair.key,
    ...(upload === null ? {} : { uploadBytesPerSecond: upload }),
    ...(seeds === null ? {} : { seedBytesMax: seeds })
  })
}

/** The wire of this home, not open yet. */
export async function wireOf(
  ground: Ground,
  extra: { readonly running: () => Running | null }
): Promise<Wire> {
  const { dice, disk, log, home, authority, pool, identity } = ground
  const { swarm, channel } = ground.config
  const keepsKey = swarm.port !== 0 || swarm.rendezvous
  const path = join(home, 'daemon', 'keys', 'swarm')
  const passive = await passiveOf(disk, log, join(home, 'daemon', 'peers'))
  const state = { authority, pool, identity, channel }
  return createNetwork(ground, state, {
    keyPair: keepsKey ? await openKeyPair(disk, dice, path) : null,
    port: swarm.port === 0 ? null : swarm.port,
    host: swarm.host,
    dataPort: swarm.dataPort,
    peers: swarm.peers,
    bootstrap: Array.isArray(swarm.bootstrap)
      ? swarm.bootstrap.map(parseHostPort)
      : swarm.bootstrap,
    rendezvous: swarm.rendezvous,
    passive,
    running: extra.running,
    servesBytes: swarm.seed !== 'off'
  })
}

/** Opens what it is given in order, and closes it in reverse; for processes made of parts. */
export class Parts extends Life {
  readonly #open: () => Promise<void>

  constructor(open: (own: <T extends { close(): unknown }>(thing: T) => T) => Promise<void>) {
    super()
    this.#open = async () => await open((thing) => this.own(thing))
  }

  protected async start(): Promise<void> {
    await this.#open()
  }
}
