/** Seeders and publishers: they store and relay, and follow rollouts with the real observer. */
import { toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import { VERSION } from '../../../lib/core/base/package-version.ts'
import { SECOND } from '../../../lib/core/base/units.ts'
import type { PublisherContext } from '../../../lib/publisher/context.ts'
import type { PublisherPeer } from '../../../lib/publisher/network/publisher-peer.ts'
import { RolloutObserver } from '../../../lib/publisher/fleet/rollout-observer.ts'
import {
  rolloutVerdict,
  repeatVerdict,
  type RolloutResult
} from '../../../lib/publisher/release/rollout-result.ts'
import { EvidenceStore } from '../../../lib/net/replica/evidence-store.ts'
import { trackAuthority } from '../../../lib/net/replica/replication.ts'
import { findStoredRelease } from '../../../lib/core/trust/state/derive-state.ts'
import type { Release } from '../../../lib/core/records/authority/release.ts'
import type { KnownRelease } from '../../../lib/core/trust/state/known-statement.ts'
import type { KnownStatus } from '../../../lib/net/gossip/status/status-table.ts'
import { clashStep, findClash, renumber } from '../../../lib/publisher/release/clash.ts'
import type { LackReport } from './checker.ts'
import { Host, type Process } from './network.ts'
import { Server } from './server.ts'
import { releasesToSeed } from '../../../lib/core/rollout/outcome/in-service.ts'

const pollMs = 40 * SECOND
const clashPollMs = 3 * SECOND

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

/** What `--wait` has to ask of the team, and what it tells it. */
export interface Waiter {
  /** Signs and publishes the release again. Returns its id. */
  republish(old: KnownRelease, body: Release): Promise<Bytes>
  onResult(release: KnownRelease, result: RolloutResult, report: LackReport): void
  onFatal(error: unknown): void
}

export class Publisher extends Seeder {
  /** Follows a release as `--wait` does, for as long as this process lives. */
  wait(id: Bytes, waiter: Waiter, isAdopted = false): void {
    const process = this.process!
    const { clock, authority, pool } = process
    let statuses: readonly KnownStatus[] = []
    const observer = observerOf(process, this.disk, () => statuses)
    let clashMs: number | null = null
    const later = (delayMs: number): void =>
      void clock.after(delayMs, () => void poll().catch((error: unknown) => waiter.onFatal(error)))
    const statusOf = ({ body }: KnownRelease) =>
      observer.poll().find(({ channel }) => channel === body.channel)
    const poll = async (): Promise<void> => {
      const release = findStoredRelease(authority.trustState, id)
      // Small limits have pruned it, so many releases have replaced it.
      if (release === null) return
      const isEmpty = this.#servers.every(({ app }) => app.pointer === null)
      // Only its status tells a busy server from one that cannot run the release.
      const wasBusy = this.#servers.some(({ app }) => 'wasBusy' in app && app.wasBusy === true)
      statuses = isEmpty || wasBusy ? await this.#askServers() : []
      let verdict = rolloutVerdict(release, statusOf(release), observer.outcomeOf(release))
      const fleet = { trustState: authority.trustState, pool, nowMs: clock.wallMs() }
      const clash = findClash({ ...fleet, release, outcome: observer.outcomeOf(release) })
      clashMs = clash && (clashMs ?? fleet.nowMs)
      if (clash !== null) {
        const knownForMs = fleet.nowMs - clashMs!
        const step = clashStep(clash, { release, knownForMs, canSign: true, isAdopted })
        if (step.tag === 'wait') return later(clashPollMs)
        if (step.tag === 'follow') return this.wait(step.release.id, waiter, true)
        if (step.tag !== 'republish')
          return waiter.onResult(release, step.tag === 'report' ? 'stalled' : step.tag, {
            known: [],
            named: []
          })
        const again = await waiter.republish(release, renumber(fleet, release, clash))
        return process.isAlive ? this.wait(again, waiter) : undefined
      }
      const pointers = new Map(this.#servers.map((server) => [server, server.app.pointer]))
      if (verdict?.result === 'completed') {
        statuses = await this.#askServers()
        verdict = repeatVerdict(verdict, release, statusOf(release), observer.outcomeOf(release))
      }
      if (verdict === null) return later(pollMs)
      // A server can roll back just after it has answered.
      const known = this.#servers.filter((server) => server.app.pointer === pointers.get(server))
      const named = verdict.lacking.map(({ key }) => key)
      return waiter.onResult(release, verdict.result, { known, named })
    }
    later(clashPollMs)
  }

  get #servers(): readonly Server[] {
    return this.peers.filter((peer) => peer instanceof Server).filter(({ isMember }) => isMember)
  }

  async #askServers(): Promise<readonly KnownStatus[]> {
    return await Promise.all(
      this.#servers.map(async (server) => ({
        key: server.key!,
        ageMs: 0,
        report: await server.report()
      }))
    )
  }
}

type Observed =
  | 'pool'
  | 'clock'
  | 'authority'
  | 'peers'
  | 'startSyncRound'
  | 'coverage'
  | 'clockSkewMs'
  | 'settled'

/** Servers are asked for their status only where it decides, and else listed from the census. */
export function observerOf(
  process: Pick<Process, Observed>,
  disk: PublisherContext['disk'],
  statuses: () => readonly KnownStatus[]
): RolloutObserver {
  const { pool, clock, authority } = process
  const table = {
    size: 0,
    isSample: false,
    estimatedNodes: 0,
    list: statuses,
    blockReasonOf: () => null,
    suspendersOf: () => [],
    versionOf: () => VERSION,
    responsibilities: () => undefined
  }
  const gossip = {
    peers: () => process.peers(),
    startSyncRound: () => process.startSyncRound(),
    coverage: process.coverage,
    clockSkewMs: process.clockSkewMs,
    whyNoPeers: () => null,
    status: { table, poll: noop },
    names: { list: statuses, nameOf: () => null }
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
