/** Says which peers have a release, for `release --seeds`. */
import { equal, type Bytes } from '../../../core/base/bytes.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { SECOND } from '../../../core/base/units.ts'
import type { Artifact } from '../../../core/records/authority/release.ts'
import { toShortZ32, toZ32 } from '../../../core/trust/z32.ts'
import type { RolloutState } from '../../../publisher/fleet/rollout-state.ts'
import type { NodeList } from '../../../publisher/fleet/types.ts'
import type { PublisherPeer } from '../../../publisher/network/publisher-peer.ts'
import type { RolloutVerdict } from '../../../publisher/release/rollout-result.ts'

const NAMES_SHOWN = 10
/** The time in which a peer must begin or go on with its download, or finish its copy. */
const COPYING_MS = 25 * SECOND

export type PlatformCopies = {
  readonly platform: string
  /** `key` is the swarm key. A peer has a `name` of its own only if it has proven a membership. */
  readonly peers: readonly { readonly key: string; readonly name: string }[]
}

/** For each platform, the connected peers that can serve all of its files now. */
export function findCopies(
  { store, gossip }: PublisherPeer,
  artifacts: readonly Artifact[],
  { nodes }: NodeList
): readonly PlatformCopies[] {
  const connected = gossip?.peers() ?? []
  return artifacts.map((artifact) => ({
    platform: artifact.platform,
    peers: store.seeders(artifact).map((key) => {
      const member = connected.find((peer) => equal(peer.key, key))?.member
      const row = member && nodes.find((node) => node.key === toZ32(member))
      return { key: toZ32(key), name: row?.name ?? `peer ${toShortZ32(key)}` }
    })
  }))
}

/** The number of copies of the platform that has the fewest. */
export function fewestCopies(copies: readonly PlatformCopies[]): number {
  return copies.length === 0 ? 0 : Math.min(...copies.map(({ peers }) => peers.length))
}

/** A halt ends the wait for copies only once no peer is making one, since a `resume` needs them. */
export function copyingEndsMs(haltedMs: number, uploadedMs: number): number {
  return Math.max(haltedMs, uploadedMs) + COPYING_MS
}

/** While no peer is connected there is no verdict, which does not mean that the halt was lifted. */
export function standingHalt<Verdict extends Pick<RolloutVerdict, 'result'>>(
  earlier: Verdict | null,
  verdict: Verdict | null,
  state: RolloutState | undefined
): Verdict | null {
  if (verdict?.result === 'halted' || verdict?.result === 'aborted') return verdict
  return state === 'unknown' ? earlier : null
}

/** Also names the nodes that report running the release, whether or not they count as copies. */
export function copyLines(
  copies: readonly PlatformCopies[],
  release: Bytes,
  { nodes }: NodeList
): readonly string[] {
  const lines = copies.map(
    ({ platform, peers }) =>
      `full copies${copies.length > 1 ? ` for ${platform}` : ''}: ${listNames(peers) || 'none'}`
  )
  const running = nodes.filter((node) => node.release === toZ32(release))
  return running.length === 0 ? lines : [`runs on: ${listNames(running)}`, ...lines]
}

function listNames(named: readonly { readonly name: string }[]): string {
  const shown = named.slice(0, NAMES_SHOWN).map(({ name }) => escapeText(name))
  const more = named.length - shown.length
  return shown.join(', ') + (more > 0 ? ` and ${more} more` : '')
}
