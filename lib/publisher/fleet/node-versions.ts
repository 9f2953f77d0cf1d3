/**
 * Finds the nodes whose version of Upswell may be too old for a feature that a release uses, and warns of
 * them.
 */
import { listFirst, pluralize } from '../../core/base/format-text.ts'
import { showHidden } from '../../core/base/user-text.ts'
import { needsUpswell, oldestSupported, VERSION } from '../../core/base/package-version.ts'
import { isAtLeast } from '../../core/base/parse.ts'
import { sleep } from '../../core/base/sleep.ts'
import { DAY, SECOND } from '../../core/base/units.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { PeerSession } from '../network/peer-session.ts'
import type { RequiredVersion } from '../../core/records/ota-json/shape.ts'
import type { Operation } from '../context.ts'
import { isPrivateNetwork } from '../private/usable-record.ts'
import { isNewEnough } from '../members/reported-version.ts'
import { NodePoller } from './node-poller.ts'
import type { NodeList } from './types.ts'
import type { KnownStatus } from '../../net/gossip/status/status-table.ts'

const namedMax = 10

/** Whether any node may be older than a version; null if the fleet is not known. */
export type OlderNodesCheck = (version: string) => boolean | null

/** Answers from the nodes' present reports, also after the connection has closed. */
export function olderNodesCheck(
  { nodes: all, sample }: NodeList,
  statuses: readonly Pick<KnownStatus, 'key' | 'report'>[]
): OlderNodesCheck {
  // Peers list a server for a week after it is gone.
  const nodes = all.filter(({ ageMs }) => ageMs < DAY)
  return (version) => {
    const newer = statuses.filter(({ report }) => isNewEnough(report, version))
    const keys = new Set(newer.map(({ key }) => toZ32(key)))
    if (nodes.some(({ key }) => !keys.has(key))) return true
    return nodes.length === 0 || sample ? null : false
  }
}

/** Counts the channel's nodes that may be older than `version`; null if the fleet is not known. */
export async function countOlderNodes(
  ...args: Parameters<typeof findOlderNodes>
): Promise<number | null> {
  return (await findOlderNodes(...args))?.length ?? null
}

/** Their names. */
async function findOlderNodes(
  { signal }: Operation,
  {
    publisher: { clock },
    authority,
    peer,
    network
  }: Pick<PeerSession, 'publisher' | 'authority' | 'peer' | 'network'>,
  channel: string,
  version: string
): Promise<readonly string[] | null> {
  const { trustState } = authority
  // The review names the nodes that are no longer supported, so no command waits for their versions.
  if (version === '' || isAtLeast(oldestSupported, version)) return null
  const poller = new NodePoller(clock, authority, peer)
  // The owner of a new private network installs its nodes, and has no reason to take an old version.
  const isImplied = isPrivateNetwork(trustState) && !isAtLeast(version, VERSION)
  const hasNoFleet = (network !== null || isImplied) && trustState.releases.length === 0
  for (;;) {
    const { nodes: all, sample, peers } = poller.read()
    // Peers list a server for a week after it is gone.
    const nodes = all.filter((node) => (node.channel ?? channel) === channel && node.ageMs < DAY)
    const reports = peer.gossip?.names.list() ?? []
    const newer = reports.filter(({ report }) => isNewEnough(report, version))
    const keys = new Set(newer.map(({ key }) => toZ32(key)))
    const older = nodes.filter(({ key }) => !keys.has(key)).map(({ name }) => name)
    if (older.length === 0 && nodes.length > 0) return sample ? null : []
    if (peers === 0 || poller.isComplete || signal.aborted)
      return older.length > 0 || hasNoFleet ? older : null
    await sleep(clock, SECOND / 4, signal)
  }
}

/** Warns unless every node of the channel is known to have the version that a release needs. */
export async function warnOfOlderNodes(
  operation: Operation,
  session: PeerSession,
  channel: string,
  { feature, version }: RequiredVersion
): Promise<void> {
  const older = await findOlderNodes(operation, session, channel, version)
  if (older?.length === 0) return
  const suspects =
    older === null
      ? ''
      : `; that may apply to ${pluralize(older.length, 'node')}: ${showHidden(listFirst(older, namedMax))}`
  const needs = needsUpswell(showHidden(feature), version)
  operation.out.warn(`${needs}: older nodes will keep their current release${suspects}`)
}
