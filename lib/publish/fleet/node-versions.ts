/** Tells whether any node is too old for a release. */
import { pluralize } from '../../base/format-text.ts'
import { showHidden } from '../../base/user-text.ts'
import { builds020, needsUpswell } from '../../base/package-version.ts'
import { isAtLeast } from '../../base/parse.ts'
import { sleep } from '../../base/sleep.ts'
import { SECOND } from '../../base/units.ts'
import { privacySince } from '../../records/authority/privacy.ts'
import type { StatusReport } from '../../records/status-report.ts'
import { findHeldRelease } from '../../trust/state/derive-state.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { toZ32 } from '../../trust/z32.ts'
import type { PeerSession } from '../network/peer-session.ts'
import type { Operation } from '../operation.ts'
import { isPrivateNetwork } from '../private/usable-record.ts'
import { NodePoller } from './node-poller.ts'

const sharesFailuresSince = '0.6.0'

/** Only a later version is certain to include the second build of 0.2.0. */
function covers(bound: string, version: string): boolean {
  return isAtLeast(bound, version === builds020.second ? '0.3.0' : version)
}

/** Whether a report shows at least `version`. Older nodes reveal theirs only by what they can do. */
export function isNewEnough(
  trustState: TrustState,
  report: StatusReport,
  version: string
): boolean {
  const running = report.running && findHeldRelease(trustState, report.running)
  const bounds = [
    report.version,
    report.sharesFailures === true ? sharesFailuresSince : undefined,
    running?.body.policy.targeting.requires.daemon
  ]
  return bounds.some((bound) => bound !== undefined && covers(bound, version))
}

/** Warns unless every node of the channel is known to have the version that a release needs. */
export async function warnOfOlderNodes(
  { out, signal }: Operation,
  { publisher: { clock }, authority, peer, network }: PeerSession,
  channel: string,
  { feature, version }: { readonly feature: string; readonly version: string }
): Promise<void> {
  const { trustState } = authority
  if (isPrivateNetwork(trustState) && covers(privacySince, version)) return
  const poller = new NodePoller(clock, authority, peer)
  while (poller.read().peers > 0 && !poller.isComplete && !signal.aborted)
    await sleep(clock, SECOND / 4, signal)
  const { nodes: all, sample } = poller.read()
  const nodes = all.filter((node) => (node.channel ?? channel) === channel)
  const reports = peer.gossip?.names.list() ?? []
  const newer = reports.filter(({ report }) => isNewEnough(trustState, report, version))
  const keys = new Set(newer.map(({ key }) => toZ32(key)))
  const older = nodes.filter(({ key }) => !keys.has(key))
  const hasNoFleet = network !== null && trustState.releases.length === 0
  if (older.length === 0 && !sample && (nodes.length > 0 || hasNoFleet)) return
  const suspects =
    older.length === 0 ? '' : `; that may apply to ${pluralize(older.length, 'node')}`
  const needs = needsUpswell(showHidden(feature), version)
  out.warn(`${needs}: older nodes will keep their current release${suspects}`)
}
