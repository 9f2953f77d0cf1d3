/** Seeders and publishers: they store and relay, and follow rollouts with the real observer. */
import { toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import { SECOND } from '../../../lib/core/base/units.ts'
import type { PublisherContext } from '../../../lib/publisher/context.ts'
import type { PublisherPeer } from '../../../lib/publisher/network/publisher-peer.ts'
import { RolloutObserver } from '../../../lib/publisher/network/rollout-observer.ts'
import {
  rolloutVerdict,
  type RolloutResult
} from '../../../lib/publisher/release/rollout-result.ts'
import { EvidenceStore } from '../../../lib/net/replica/evidence-store.ts'
import { trackAuthority } from '../../../lib/net/replica/replication.ts'
import { findHeldRelease } from '../../../lib/core/trust/state/derive-state.ts'
import { Host, type Process } from './network.ts'
import { releasesToSeed } from '../../../lib/core/rollout/decide/in-service.ts'

const pollMs = 40 * SECOND

export class Seeder extends Host {
  async boot(): Promise<Process> {
    const process = await this.spawn()
    const { pool, authority, clock } = process
    trackAuthority(pool, authority)
    const options = { path: 'home/evidence', pool, nowMs: clock.wallMs() }
    const evidence = await EvidenceStore.open(this.disk, noop, options)
    process.onChange(() => void evidence.write())
    if (this.role === 'seeder') process.onChange(() => this.#download(process))
    this.process = process
    this.network.rewire()
    return process
  }

  #download({ authority }: Process): void {
    for (const { body } of releasesToSeed(authority.trustState, 3)) {
      const key = toHex(body.artifacts[0]!.tree.key)
      if (this.peers.some(({ trees }) => trees.has(key))) this.trees.add(key)
    }
  }
}

export class Publisher extends Seeder {
  /** Follows a release as `--wait` does, for as long as this process lives. */
  wait(id: Bytes, onResult: (result: RolloutResult) => void): void {
    const process = this.process!
    const { clock, authority } = process
    const observer = observerOf(process, this.disk)
    const poll = (): void => {
      const release = findHeldRelease(authority.trustState, id)!
      const status = observer.poll().find(({ channel }) => channel === release.body.channel)
      const verdict = rolloutVerdict(release, status, observer.outcomeOf(release))
      if (verdict === null) clock.after(pollMs, poll)
      else onResult(verdict.result)
    }
    clock.after(pollMs, poll)
  }
}

/** Status records are for display and are not simulated, so nodes are listed from the census. */
function observerOf(process: Process, disk: PublisherContext['disk']): RolloutObserver {
  const { pool, clock, authority } = process
  const table = { size: 0, isSample: false, estimatedNodes: 0, list: () => [], holdOf: () => null }
  const gossip = {
    peers: () => process.peers(),
    startSyncRound: () => process.startSyncRound(),
    coverage: process.coverage,
    clockSkewMs: process.clockSkewMs,
    status: { table, poll: noop },
    names: { list: () => [], nameOf: () => null }
  }
  const peer = {
    pool,
    gossip,
    isSettled: (sinceMs: number) => process.settled(sinceMs, { anyPeer: true }),
    census: () => pool.census(clock.wallMs()).nodes
  }
  const context = { clock, disk, paths: { home: 'home' } } as PublisherContext
  return new RolloutObserver(context, authority, peer as unknown as PublisherPeer)
}
