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
 * The release of that name, which had its quorum; of any other nobody listens to a single key. When
 * it is not here peers are asked first, unless the command is to stay alone. `USAGE`: nobody knows
 * it. `THRESHOLD_NOT_MET`: it has no quorum.
 */
export async function findReleased(
  context: Context,
  desk: Desk,
  authority: Authority,
  word: string
): Promise<KnownRelease> {
  if (!isHere(authority.believed, word) && !context.flags.has('alone')) {
    await askPeers(context, desk, authority, word)
  }
  const { believed } = authority
  const release = heldRelease(believed, releaseNamed(believed, word))
  if (believed.releases.some(({ id }) => equal(id, release.id))) return release
  throw new OtaError(
    'THRESHOLD_NOT_MET',
    `release ${toShortName(release.id)} has no quorum here, so no node runs it`,
    { hint: 'see: ota-publish log' }
  )
}

function isHere(believed: Believed, word: string): boolean {
  try {
    releaseNamed(believed, word)
    return true
  } catch (error) {
    if (isOtaError(error, 'USAGE')) return false
    throw error
  }
}

async function askPeers(
  context: Context,
  desk: Desk,
  authority: Authority,
  word: string
): Promise<void> {
  const network = await networkOf(context, desk)
  const wish = {
    what: 'asking for the release',
    withinMs: Math.min(context.timeoutMs ?? FIND_MS, FIND_MS),
    isHere: () => isHere(authority.believed, word)
  }
  await atStation(context, { desk, authority, network, feeds: false }, async (station) => {
    await askUntil(context, { desk, station }, wish)
  })
}
