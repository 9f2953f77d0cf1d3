/**
 * Connects a publisher's command to the network, with a `RolloutObserver`, and lets it wait until the nodes'
 * statuses and evidence have arrived.
 */

import { pluralize } from '../../core/base/format-text.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import type { PublisherContext, OperationOptions } from '../context.ts'
import { tryHomeLock } from '../home/home-locks.ts'
import type { PublisherNetworkOptions, PublisherPeer } from '../network/publisher-peer.ts'
import { RolloutObserver } from './rollout-observer.ts'
import { withPeer, type PeerSession } from '../network/peer-session.ts'
import type { SyncNeed, SyncResult } from '../network/sync-need.ts'
import { pollMs } from '../network/sync.ts'
import { syncHome } from '../network/sync-home.ts'
import type { PublisherHome } from '../trust-store.ts'

/** By default, allowed once for finding a peer and once more for the sync. */
const timeoutMs = 10 * SECOND
/** Time for further nodes to turn up, unless all that can be expected have answered. */
const quietMs = 2 * SECOND
/** Two rounds settle the evidence. Peers answer only a short burst of them. */
const earlyRoundsMax = 3

export interface ObserverOptions extends PublisherHome {
  /** Null stays offline. */
  readonly network: PublisherNetworkOptions | null
  /** Lets a short command restore a lost evidence file from the feeds, if the store is free. */
  readonly mayOpenStore?: boolean
}

export interface Observation {
  readonly observer: RolloutObserver
  readonly peer: PublisherPeer
  readonly session: PeerSession
  /** As the function of that name. Only the first call syncs: the connection keeps the home current. */
  readonly syncHome: (need: SyncNeed, timeoutMs: number | null) => Promise<SyncResult>
  /** Waits until the statements and the view are current. A timeout is not an error. */
  readonly sync: (needs: 'nodes' | 'rollouts') => Promise<void>
}

/** Runs `work` with a read-only peer, which leaves the store to a `seed` in the same home. */
export async function withObserver<T>(
  context: OperationOptions,
  options: ObserverOptions,
  work: (observation: Observation) => Promise<T>
): Promise<T> {
  const { publisher, authority, network } = options
  const feeds = options.mayOpenStore === true && (await canRestoreEvidence(publisher))
  return await withPeer(
    context,
    { publisher, authority, network, feeds },
    async (peer, session) => {
      const observer = new RolloutObserver(publisher, authority, peer)
      await observer.load()
      let synced: Promise<SyncResult> | null = null
      const hasHeardAll = (): boolean => observer.nodes.hasHeardAll()
      const syncOnce: Observation['syncHome'] = (need, limitMs) => {
        const home = { ...options, peer, ...(need.needsFleet === true && { hasHeardAll }) }
        return (synced ??= syncHome({ ...context, timeoutMs: limitMs }, home, need))
      }
      const sync: Observation['sync'] = async (needs) => {
        const need = { subject: 'statements', reportsNoPeers: true, needsFleet: true } as const
        const view = (): Promise<void> =>
          syncView(context, publisher, { peer, observer }, needs === 'rollouts')
        const { trustState } = authority
        const statements = syncOnce(need, context.timeoutMs ?? timeoutMs).catch(
          (error: unknown) => {
            if (!context.signal.aborted) throw error
          }
        )
        await Promise.all([statements, view()])
        // Reports about a statement are accepted only once it has arrived.
        if (authority.trustState !== trustState) await view()
        await observer.load()
      }
      return await work({ observer, peer, session, sync, syncHome: syncOnce })
    }
  )
}

async function canRestoreEvidence(publisher: PublisherContext): Promise<boolean> {
  if ((await publisher.disk.stat(`${publisher.paths.home}/evidence`)) !== null) return false
  const lock = await tryHomeLock(publisher, 'store')
  lock?.close()
  return lock !== null
}

async function syncView(
  context: OperationOptions,
  { clock }: PublisherContext,
  { peer, observer }: { readonly peer: PublisherPeer; readonly observer: RolloutObserver },
  needsEvidence: boolean
): Promise<void> {
  const startMs = clock.steadyMs()
  let [count, changedMs, roundMs, earlyRounds] = [0, startMs, -Infinity, 0]
  while (!context.signal.aborted) {
    const { peers, nodes } = observer.nodes.read()
    const nowMs = clock.steadyMs()
    if (nowMs - startMs >= (context.timeoutMs ?? (peers === 0 ? 1 : 2) * timeoutMs)) return
    if (peers === 0 || nodes.length !== count) [count, changedMs] = [nodes.length, nowMs]
    const hasHeardAll = observer.nodes.hasHeardAll()
    const isQuiet = nowMs - changedMs >= quietMs && observer.nodes.isComplete
    if ((isQuiet && !needsEvidence) || ((isQuiet || hasHeardAll) && peer.isSettled(startMs)))
      return peer.markStatusesComplete()
    // Evidence is accepted only after its memberships, which takes a second round.
    const askedForMs = Math.min(observer.nodes.connectedForMs, nowMs - startMs)
    const isEarly = hasHeardAll && earlyRounds < earlyRoundsMax
    if (isEarly || (nowMs - roundMs >= SECOND && askedForMs < 3 * SECOND)) {
      earlyRounds += Number(isEarly)
      roundMs = nowMs
      peer.gossip?.startSyncRound()
    }
    context.out.progress('syncing with peers', pluralize(peers, 'peer'))
    await sleep(clock, pollMs(nowMs - startMs), context.signal)
  }
}
