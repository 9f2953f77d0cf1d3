/**
 * Stops serving the static files (assets) of an aborted or rolled-back release, once no node runs it. Until
 * then, pages from that release may still request them.
 */
import { inBackground } from '../../core/base/resource.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import { networkRules } from '../../core/evidence/modes.ts'
import { releaseFacts, type ChannelFacts } from '../../core/problems/facts.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { AssetStore } from '../../host/deploy/install/asset-store.ts'
import type { GossipNetwork } from '../../net/gossip/gossip-network.ts'
import type { KnownStatus } from '../../net/gossip/status/status-table.ts'
import { TimerGroup } from '../../net/gossip/timer-group.ts'
import type { DaemonContext } from '../context/context.ts'

const checkEveryMs = 2 * SECOND
/** A node that has missed three heartbeats is taken to serve no page. */
const silentMs = 30 * MINUTE

/** The releases that were aborted or rolled back, and that none of the nodes runs. */
function unusedReleases(
  releases: ChannelFacts['releases'],
  statuses: readonly KnownStatus[],
  own: string | null
): { readonly unused: readonly string[]; readonly isWaiting: boolean } {
  const running = statuses.flatMap(({ ageMs, report }) =>
    ageMs < silentMs && report.hasStopped !== true && report.running ? toZ32(report.running) : []
  )
  const rejected = releases.flatMap((one) =>
    [one.isAborted === true ? one.release : [], one.rollsBack ?? []].flat()
  )
  const unused = rejected.filter((release) => release !== own && !running.includes(release))
  return { unused, isWaiting: unused.length < rejected.length }
}

export function followAbortedAssets(
  { authority, clock, config, pool }: DaemonContext,
  gossip: GossipNetwork,
  assets: AssetStore,
  runs: () => string | null
): { close(): void } {
  const timers = new TimerGroup(clock)
  const check = (): void => {
    const statuses = gossip.status.table
      .list()
      .filter(({ key }) => !networkRules(pool).knowsMembers || pool.memberOf(key) !== null)
    const releases = releaseFacts(authority.trustState, config.channel)
    const { unused, isWaiting } = unusedReleases(releases, statuses, runs())
    assets.withdraw(unused).catch(inBackground)
    if (isWaiting) checkSoon()
  }
  const checkSoon = (): void => timers.once('check', checkEveryMs, check)
  const unsubscribe = authority.onChange(checkSoon)
  checkSoon()
  return {
    close() {
      unsubscribe()
      timers.close()
    }
  }
}
