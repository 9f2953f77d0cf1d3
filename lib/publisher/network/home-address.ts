/** The address at which peers find a home again, and the peers that it has reached. */
import { hostname } from 'node:os'
import { equal, fromText, toText } from '../../core/base/bytes.ts'
import { orNull } from '../../core/base/errors.ts'
import { parseAnyPeer } from '../../net/gossip/discovery/peer-address.ts'
import type { PeerView } from '../../net/gossip/options.ts'
import { openKeyPair } from '../../net/replica/identity.ts'
import { hash } from '../../core/trust/hash.ts'
import { keyPairFromSeed, type KeyPair } from '../../core/trust/keys.ts'
import type { PublisherContext } from '../context.ts'

/** A seeder frees its port while it pauses, so publishers avoid the one that nodes try first. */
const homePorts = { first: 61_000, count: 2_000 }
/** For the commands of a home that run beside the one with its address. */
export const temporaryPorts = { first: 63_000, count: 2_000 }

export interface HomeEndpoint {
  readonly keyPair: KeyPair
  readonly port: number
}

/**
 * Without a fixed port, key and port also depend on where the home is. A copy of it then has an
 * address of its own, and can connect to the original.
 */
export async function homeEndpoint(
  { disk, random, paths }: PublisherContext,
  fixedPort: number | null
): Promise<HomeEndpoint> {
  const stored = await openKeyPair(disk, random, `${paths.home}/swarm`)
  if (fixedPort !== null) return { keyPair: stored, port: fixedPort }
  const keyPair = keyPairFromSeed(hash([stored.secret, fromText(`${hostname()}:${paths.home}`)]))
  const [high = 0, low = 0] = keyPair.key
  return { keyPair, port: homePorts.first + ((high * 256 + low) % homePorts.count) }
}

/** The static peers that answered most recently. */
export async function readReachedPeers({ disk, paths }: PublisherContext): Promise<string[]> {
  const bytes = await disk.read(`${paths.home}/peers`)
  return (bytes === null ? '' : toText(bytes))
    .split('\n')
    .filter((line) => orNull(() => parseAnyPeer(line)) !== null)
}

/** Keeps the earlier list unless one of `peers` is connected. */
export async function saveReachedPeers(
  publisher: PublisherContext,
  peers: readonly string[],
  connected: readonly PeerView[]
): Promise<void> {
  const keys = peers.map((peer) => parseAnyPeer(peer).key)
  if (!connected.some(({ key, ready }) => ready && keys.some((other) => equal(key, other)))) return
  if ((await readReachedPeers(publisher)).join() === peers.join()) return
  await publisher.disk.writeDurable(
    `${publisher.paths.home}/peers`,
    fromText(`${peers.join('\n')}\n`)
  )
}
