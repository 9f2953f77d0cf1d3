/**
 * Tells the signers of an era (a fleet-wide switch of the app's behaviour) how many followers run a release
 * that does not support it. Followers are nodes without an invite, which the usual count omits.
 */
import { toHex } from '../../core/base/bytes.ts'
import { attempt, isOtaError } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import type { Artifact } from '../../core/records/authority/release.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import { findStoredRelease } from '../../core/trust/state/derive-state.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import { canHaveFollowers } from '../../publisher/members/known-followers.ts'
import { followerSupport, type FollowerSupport } from '../../publisher/fleet/follower-eras.ts'
import { runningFollowers, tally } from '../../publisher/fleet/followers.ts'
import type { NodeList } from '../../publisher/fleet/types.ts'
import { cachedOtaJson } from '../../publisher/pack/pack.ts'
import type { CommandContext } from '../shared/program.ts'
import type { SyncedView } from './synced-view.ts'

/** Limits downloads of releases, since anyone can claim to run any release. */
const downloadsMax = 4

export type SupportOf = (era: {
  readonly name: string
  readonly bit: number
}) => FollowerSupport | null

/**
 * Asks the followers what they run, and reads which eras those releases list. `mayDownload` fetches
 * the releases that this home lacks, which ends the view's connection.
 */
export async function askFollowers(
  context: CommandContext,
  view: SyncedView,
  { mayDownload }: { readonly mayDownload: boolean }
): Promise<SupportOf> {
  const { authority, publisher } = view.session
  const { trust } = authority.trustState
  if (view.result !== 'synced' || trust === null || !canHaveFollowers(trust.body)) return () => null
  await view.sync('nodes')
  const list = view.observer.nodes.read()
  const members = view.peer.pool.eraCensus(publisher.clock.wallMs()).now
  const listed = await readListedEras(context, view, list, mayDownload)
  return ({ name, bit }) =>
    followerSupport(list, name, ({ release, kind }) => {
      const hex = toHex(fromZ32(release ?? ''))
      const isReported = members.some(
        ({ running, eraBits }) => hex.startsWith(running) && ((eraBits >>> bit) & 1) === 1
      )
      // A program that uses the library names its eras in its code.
      const eras = kind === 'library' ? undefined : listed.get(release ?? '')
      return isReported || (eras?.includes(name) ?? null)
    })
}

/** A warning if any follower may lack the era, and otherwise a note. */
export function printSupport({ out }: CommandContext, support: FollowerSupport | null): void {
  if (support === null) return
  if (support.lacking + support.unknown > 0) out.warnOnStderr(escapeText(support.text))
  else out.note(escapeText(support.text))
}

/** The eras that every readable build of a release lists, by the release's id. */
async function readListedEras(
  context: CommandContext,
  { session }: SyncedView,
  list: NodeList,
  mayDownload: boolean
): Promise<ReadonlyMap<string, readonly string[]>> {
  const listed = new Map<string, readonly string[]>()
  const daemons = runningFollowers(list).filter(({ kind }) => kind !== 'library')
  let downloads = mayDownload ? downloadsMax : 0
  for (const [id] of tally(daemons.flatMap(({ release }) => release ?? []))) {
    const { artifacts = [] } =
      findStoredRelease(session.authority.trustState, fromZ32(id))?.body ?? {}
    const cached = artifacts.map(({ treeDigest }) => cachedOtaJson(session.publisher, treeDigest))
    const builds = (await Promise.all(cached)).filter((otaJson) => otaJson !== null)
    const [artifact] = artifacts
    const isDownloaded = builds.length === 0 && artifact !== undefined && downloads-- > 0
    const first = isDownloaded ? await download(context, session, artifact) : builds[0]
    const eras = first?.eras.filter((era) => builds.every((build) => build.eras.includes(era)))
    if (eras !== undefined) listed.set(id, eras)
  }
  return listed
}

/** A release that cannot be read must not keep the signers from setting a date. */
async function download(
  context: CommandContext,
  session: SyncedView['session'],
  artifact: Artifact
): Promise<OtaJson | null> {
  const { publishedOtaJson } = await import('../../publisher/operations/published-trees.ts')
  const result = await attempt(() => publishedOtaJson(context, session, artifact))
  context.signal.throwIfAborted()
  return isOtaError(result) ? null : result
}
