/**
 * Two concerns of a node's first install: whether it may rely on the newest trust (signed list of keys) that
 * it has seen, and which releases it can obtain. A checkpoint is a trust named in the join string, and a feed
 * is a signer's log of statements.
 */

import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import { feedBlocksKept } from '../../core/base/limits.ts'
import { MINUTE } from '../../core/base/units.ts'
import { selectArtifact } from '../../core/rollout/eligibility/select-artifact.ts'
import type { ReleaseSources } from '../../core/rollout/state/input.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { ReleaseStore } from '../feed/release-store.ts'

const peersRequired = 4
const feedsRequired = 2
const agreementMs = MINUTE
/** Time for a peer to deliver the newer trust it reports. Bounded, since the report is unsigned. */
const disputedMs = 2 * MINUTE

export interface PeerFacts {
  /** Connected peers, with the trust version each reports. */
  readonly peers: readonly { readonly trustVersion: number }[]
  readonly isInstalled: boolean
}

/**
 * Decides whether a first install may rely on the newest known trust, since retired root keys
 * could show a new node a false chain. A checkpoint in the join string must be reached. Without
 * one, four peers or two feeds must agree for a minute, or two if a peer reports a newer trust.
 */
export class FirstInstallCheck {
  #agreed: { readonly trust: string; readonly sinceMs: number } | null = null
  /** The hex ids of the statements that each feed delivered last. */
  readonly #feeds = new Map<string, readonly string[]>()

  /** Records that `feed` delivered the statement `id`. */
  fromFeed(feed: Bytes, id: Bytes): void {
    const earlier = this.#feeds.get(toHex(feed)) ?? []
    this.#feeds.set(toHex(feed), [...earlier.slice(-feedBlocksKept), toHex(id)])
  }

  /** Time left until the check passes: 0 if it does now, null if waiting is not enough. */
  leftMs(
    trustState: TrustState,
    { peers, isInstalled }: PeerFacts,
    steadyMs: number
  ): number | null {
    const { trust, checkpoint, fork } = trustState
    if (trust === null || fork.length > 0) return null
    if (isInstalled) return 0
    const { version } = trust.body
    if (checkpoint !== null) return version >= checkpoint.version ? 0 : null
    const id = toHex(trust.id)
    const hasPeers = peers.filter((peer) => peer.trustVersion === version).length >= peersRequired
    const agreeing = [...this.#feeds.values()].filter((ids) =>
      ids.some((hex) => hex === id || namedTrustId(trustState, hex) === id)
    )
    const hasFeeds = agreeing.length >= feedsRequired
    if (!hasPeers && !hasFeeds) {
      this.#agreed = null
      return null
    }
    // Each new trust restarts the wait.
    if (this.#agreed?.trust !== id) this.#agreed = { trust: id, sinceMs: steadyMs }
    const waitMs = peers.some((peer) => peer.trustVersion > version) ? disputedMs : agreementMs
    return Math.max(0, this.#agreed.sinceMs + waitMs - steadyMs)
  }
}

/** A feed is read from its end, where it may only have statements that were signed under the trust. */
function namedTrustId({ held }: TrustState, hex: string): string | null {
  const body = held.get(hex)?.parsed.known.body
  return body !== undefined && 'head' in body ? toHex(body.head.trustId) : null
}

interface LocalContent {
  readonly store: Pick<ReleaseStore, 'hasWhole'>
  /** The z32 ids of the trees on disk, which remain when a node forgets what it ran. */
  readonly unpacked: readonly string[]
  readonly platform: string
}

/** Tracks which releases an empty node can obtain, so that it never waits for absent content. */
export class FirstInstallSources {
  #stored: readonly Bytes[] = []
  #failed: readonly Bytes[] = []
  #hadPeers = false
  #hasStartFailed = false

  /** The input for a decision. Failures from before the first peer connected are forgotten. */
  observe(peers: number): ReleaseSources {
    if (peers > 0 && !this.#hadPeers) this.#failed = []
    this.#hadPeers = peers > 0
    return { stored: this.#stored, failed: this.#failed, hasStartFailed: this.#hasStartFailed }
  }

  /** Records that no source delivered a release, or that it did not start. */
  recordFailure(release: Bytes, step: 'download' | 'start' = 'download'): void {
    this.#hasStartFailed ||= step === 'start'
    this.#failed = [...this.#failed.filter((id) => !equal(id, release)), release]
  }

  /** Finds the releases that need no download: imported ones, and those still unpacked. */
  async scan(
    releases: readonly KnownRelease[],
    { store, unpacked, platform }: LocalContent
  ): Promise<void> {
    const stored: Bytes[] = []
    for (const { id, body } of releases) {
      const { artifact } = selectArtifact(body.artifacts, platform)
      if (artifact === null) continue
      if (unpacked.includes(toZ32(id)) || (await store.hasWhole(artifact.tree))) stored.push(id)
    }
    this.#stored = stored
    this.#failed = this.#failed.filter((failed) => !stored.some((id) => equal(id, failed)))
  }
}
