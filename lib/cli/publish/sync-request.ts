/** Decides whether a command asks peers before it does its work. */
import { attempt, isOtaError } from '../../core/base/errors.ts'
import { hasMetPeers, readLastNetwork } from '../../publisher/home/last-network.ts'
import { isUnsynced, recoverRestoredHome } from '../../publisher/home/restored-home.ts'
import {
  describeMissed,
  isOnlySource,
  notAskedText,
  type SyncNeed
} from '../../publisher/network/sync-need.ts'
import type { PublisherHome } from '../../publisher/trust-store.ts'
import type { CommandContext } from '../shared/program.ts'

export interface SyncRequest extends SyncNeed {
  /**
   * Whether the command needs peers in any case. Otherwise a home that has never met a peer stays
   * offline unless a flag says where to connect, as an air-gapped signer must.
   */
  readonly isOnline?: boolean
  /** Whether it waits as long for a peer as if `isOnline` were set. */
  readonly isPatient?: boolean
  /** Whether a home that has just joined or was restored counts as `isOnline`. */
  readonly isOnlineIfNew?: boolean
  /** Set if `--alone` has another meaning, and so does not prevent a sync. */
  readonly ignoresAlone?: boolean
  /** Set if `--peers` and the like have another meaning, and so do not ask for a sync. */
  readonly ignoresFlags?: boolean
}

export interface ViewRequest extends SyncRequest {
  /** Whether to fetch the memberships of nodes that have left too. */
  readonly syncsDeparted?: boolean
}

/** `asked`: the command or its flags need peers. `known`: the home has peers that it can try. */
type Reach = 'asked' | 'known' | 'none'

export async function chooseReach(
  { flags }: CommandContext,
  { publisher, authority }: PublisherHome,
  request: SyncRequest
): Promise<Reach> {
  const { isOnline = false, ignoresAlone = false, ignoresFlags = false, refuses } = request
  // A read-only copy can still be read. It is recovered before anything opens its store.
  const isReadOnly = isOtaError(
    await attempt(() => recoverRestoredHome(publisher), 'NO_PERMISSION')
  )
  if (flags.isGiven('alone') && !ignoresAlone) return 'none'
  const isNamed = ['peers', 'bootstrap', 'port', 'config'].some((name) => flags.isGiven(name))
  if (isOnline || (isNamed && !ignoresFlags)) return 'asked'
  if (isReadOnly) return 'none'
  const hasSettings = (await publisher.disk.stat(`${publisher.paths.home}/swarm.toml`)) !== null
  if (hasSettings && (await isUnsynced(publisher, 'statements'))) {
    const needsPeer = request.isOnlineIfNew === true || refuses !== undefined
    return needsPeer || authority.trustState.trust === null ? 'asked' : 'known'
  }
  // A home from before 0.19.0 may have used only flags, and must not fall back on the public DHT.
  const knowsNetwork = hasSettings || (await readLastNetwork(publisher)) !== null
  return knowsNetwork && (await hasMetPeers(publisher)) ? 'known' : 'none'
}

export async function warnOffline(
  { flags, out }: CommandContext,
  home: PublisherHome,
  { ignoresFlags = false, ...need }: SyncRequest
): Promise<void> {
  if (await isOnlySource(home)) return
  const hint = flags.isGiven('alone') || ignoresFlags ? '' : '; to sync, add --peers or --bootstrap'
  out.warnOnStderr(describeMissed(notAskedText, need) + hint)
}
