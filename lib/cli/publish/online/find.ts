import { equal } from '../../../base/bytes.ts'
import { OtaError, isOtaError } from '../../../base/errors.ts'
import { SECOND } from '../../../base/units.ts'
import type { Authority } from '../../../authority/authority.ts'
import type { Desk } from '../../../publish/desk.ts'
import { heldRelease } from '../../../publish/drafts/propose.ts'
import type { Believed } from '../../../trust/belief/believed.ts'
import type { KnownRelease } from '../../../trust/belief/known.ts'
import { toShortName } from '../../../trust/names.ts'
import type { Context } from '../../frame/program.ts'
import { releaseNamed } from '../belief.ts'
import { askUntil, atStation } from './at-station.ts'
import { networkOf } from './network.ts'

/** How long peers are asked for a release that this home does not hold. */
const FIND_MS = 10 * SECOND

/**
 * Resolves a release, querying peers if needed unless `--alone` is set. Throws `USAGE` if it is
 * unknown, and `THRESHOLD_NOT_MET` without a quorum, since nodes ignore evidence about such
 * releases.
 */
export async function findReleased(
  context: Context,
  publisher: Desk,
  authority: Authority,
  arg: string
): Promise<KnownRelease> {
  if (!isHere(authority.believed, arg) && !context.flags.has('alone')) {
    await askPeers(context, publisher, authority, arg)
  }
  const { believed: trustState } = authority
  const release = heldRelease(trustState, releaseNamed(trustState, arg))
  if (trustState.releases.some(({ id }) => equal(id, release.id))) return release
  throw new OtaError(
    'THRESHOLD_NOT_MET',
    `release ${toShortName(release.id)} has no quorum here, so no node runs it`,
    { hint: 'see: ota-publish log' }
  )
}

function isHere(trustState: Believed, arg: string): boolean {
  try {
    releaseNamed(trustState, arg)
    return true
  } catch (error) {
    if (isOtaError(error, 'USAGE')) return false
    throw error
  }
}

async function askPeers(
  context: Context,
  publisher: Desk,
  authority: Authority,
  arg: string
): Promise<void> {
  const network = await networkOf(context, publisher)
  const request = {
    what: 'asking for the release',
    withinMs: Math.min(context.timeoutMs ?? FIND_MS, FIND_MS),
    isHere: () => isHere(authority.believed, arg)
  }
  await atStation(context, { desk: publisher, authority, network, feeds: false }, async (peer) => {
    await askUntil(context, { desk: publisher, station: peer }, request)
  })
}
