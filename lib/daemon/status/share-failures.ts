/** Answers the signers' requests for this node's failures. It reads records and runs nothing. */
import type { NodeConfig } from '../../host/config/schema.ts'
import type { Failure, FailureStore } from '../../host/deploy/diagnostics/failure-store.ts'
import type { GossipNetwork } from '../../net/gossip/gossip-network.ts'
import { readLastRegression } from '../node/analysis/last-regression.ts'
import { isPrivate } from '../../core/records/authority/privacy.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import { encodeFailureReport, type ReportedFailure } from '../../core/records/failure-report.ts'
import { sealToSigners } from '../../core/trust/private/signer-box.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import type { DaemonContext } from '../context.ts'

export function shareFailures(
  { authority, config, disk, home, identity: { pair }, random }: DaemonContext,
  gossip: Pick<GossipNetwork, 'failures'>,
  store: Pick<FailureStore, 'all'>
): void {
  gossip.failures.serve({
    pair,
    async read() {
      const trust = authority.trustState.trust?.body
      if (trust === undefined || !sharesFailures(config.policy, trust)) return null
      const regression = await readLastRegression(disk, home)
      const failures = [...store.all.map(toReported), ...(regression === null ? [] : [regression])]
      const newestFirst = failures.toSorted((a, b) => b.atMs - a.atMs)
      const report = encodeFailureReport({ node: pair.key, failures: newestFirst })
      return sealToSigners(trust, report, random)
    }
  })
}

/** A node that withholds its name or status does not share its output by default either. */
export function sharesFailures(
  { shareFailures: setting, status }: Pick<NodeConfig['policy'], 'shareFailures' | 'status'>,
  trust: Trust
): boolean {
  return setting === 'auto' ? isPrivate(trust) && status === 'on' : setting === 'on'
}

function toReported(failure: Failure): ReportedFailure {
  const { release, atMs, source, message, errno, probe, fault = null, output } = failure
  return {
    release: fromZ32(release),
    atMs: Math.max(0, Math.floor(atMs)),
    source,
    message: errno === null || message.includes(errno) ? message : `${message} (${errno})`,
    probe,
    fault,
    routes: [],
    output
  }
}
