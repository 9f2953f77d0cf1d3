/**
 * The step that every command takes before it drafts or reports, and again before it commits: it
 * brings the home up to date, or else warns or refuses.
 */
import { OtaError } from '../../core/base/errors.ts'
import { SECOND } from '../../core/base/units.ts'
import { noPeerText } from '../../net/gossip/discovery/no-peers.ts'
import type { OperationOptions } from '../context.ts'
import { isUnsynced } from '../home/restored-home.ts'
import {
  describeMissed,
  hasOtherSigners,
  isOnlySource,
  notAskedText,
  type SyncNeed,
  type SyncResult
} from './sync-need.ts'
import type { PublisherHome } from '../trust-store.ts'
import { copiesWaitMs } from './seeding.ts'
import { syncMs, syncStatements, type OpenHome } from './sync.ts'

/** Before its first release, a network that only this home knows of has nobody to wait for. */
const unusedMs = SECOND

export type ConnectedHome = PublisherHome & OpenHome

/** Throws `NO_PEERS` if no peer answers and `need` does not allow that. */
export async function syncHome(
  operation: OperationOptions,
  home: ConnectedHome,
  need: SyncNeed
): Promise<SyncResult> {
  const { publisher, peer } = home
  if (peer.gossip === null) {
    if (!(await isOnlySource(home))) warn(operation, describeMissed(notAskedText, need))
    return 'offline'
  }
  const isNew = await isUnsynced(publisher, 'statements')
  const isShared = need.refuses === 'if-shared' && (await hasOtherSigners(home))
  const isRequired = need.refuses === 'always' || (need.refuses !== undefined && isNew) || isShared
  const isUnused = !isRequired && (await isUnusedNetwork(home))
  const timeoutMs = isShared
    ? // The command would wait as long for a peer to take its statement.
      (operation.timeoutMs ?? copiesWaitMs)
    : isRequired
      ? operation.timeoutMs
      : Math.min(operation.timeoutMs ?? syncMs, isUnused ? unusedMs : syncMs)
  if (await syncStatements({ ...operation, timeoutMs }, publisher, home)) return 'synced'
  if (isRequired) {
    throw new OtaError('NO_PEERS', describeMissed(whyUnsynced(home), need), {
      hint: 'nothing was published; name a node with --peers, or skip the check with --alone'
    })
  }
  const isReported = need.reportsNoPeers === true && (peer.gossip?.peers().length ?? 0) === 0
  if (!isUnused && !isReported) warn(operation, describeMissed(whyUnsynced(home), need))
  return 'unanswered'
}

/** Why a home that went online has not synced. */
export function whyUnsynced({ peer: { gossip } }: Pick<OpenHome, 'peer'>): string {
  if (gossip?.peers().some(({ ready }) => ready) === true)
    return 'the peers that answered did not send their statements in time'
  return noPeerText(gossip?.whyNoPeers()?.cause === 'refused')
}

function warn({ out }: OperationOptions, text: string): void {
  if (out.warnOnStderr === undefined) out.warn(text)
  else out.warnOnStderr(text)
}

async function isUnusedNetwork(home: ConnectedHome): Promise<boolean> {
  const { authority, peer } = home
  if (authority.trustState.releases.length > 0 || peer.hasStaticPeers) return false
  return await isOnlySource(home)
}
