import { equal } from '../../core/base/bytes.ts'
import { OtaError, isOtaError } from '../../core/base/errors.ts'
import { SECOND } from '../../core/base/units.ts'
import type { Authority } from '../../core/authority/authority.ts'
import type { PublisherContext } from '../../publisher/context.ts'
import { requireRelease } from '../../publisher/drafts/release.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import type { CommandContext } from '../shared/program.ts'
import { resolveRelease } from '../../publisher/trust-store.ts'
import { syncUntil, withPeer } from '../../publisher/network/with-peer.ts'
import { readNetworkOptions } from './network-options.ts'

/** How long to query peers for a release that is not stored locally. */
const FIND_MS = 10 * SECOND

/**
 * Resolves a release, querying peers if needed unless `--alone` is set. Throws `USAGE` if it is
 * unknown, and `THRESHOLD_NOT_MET` without a quorum, since nodes ignore evidence about such
 * releases.
 */
export async function findAdmittedRelease(
  context: CommandContext,
  publisher: PublisherContext,
  authority: Authority,
  arg: string
): Promise<KnownRelease> {
  if (!isStored(authority.trustState, arg) && !context.flags.has('alone')) {
    await fetchFromPeers(context, publisher, authority, arg)
  }
  const { trustState } = authority
  const release = requireRelease(trustState, resolveRelease(trustState, arg))
  if (trustState.releases.some(({ id }) => equal(id, release.id))) return release
  throw new OtaError(
    'THRESHOLD_NOT_MET',
    `release ${toShortZ32(release.id)} has no quorum here, so no node runs it`,
    { hint: 'see: ota-publish log' }
  )
}

function isStored(trustState: TrustState, arg: string): boolean {
  try {
    resolveRelease(trustState, arg)
    return true
  } catch (error) {
    if (isOtaError(error, 'USAGE')) return false
    throw error
  }
}

async function fetchFromPeers(
  context: CommandContext,
  publisher: PublisherContext,
  authority: Authority,
  arg: string
): Promise<void> {
  const network = await readNetworkOptions(context, publisher)
  const request = {
    what: 'looking up the release',
    withinMs: Math.min(context.timeoutMs ?? FIND_MS, FIND_MS),
    isDone: () => isStored(authority.trustState, arg)
  }
  await withPeer(context, { publisher, authority, network, feeds: false }, async (peer) => {
    await syncUntil(context, { publisher, peer }, request)
  })
}
