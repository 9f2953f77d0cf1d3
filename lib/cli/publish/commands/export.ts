import { checkOutputPath, type BundleStorage } from '../../../net/offline/bundle-storage.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { exportBundle, selectExportRelease } from '../../../net/offline/export-bundle.ts'
import { exportMirror } from '../../../net/offline/export-mirror.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import type { KnownRelease } from '../../../core/trust/state/known-statement.ts'
import { withPeer } from '../../../publisher/network/peer-session.ts'
import {
  tryBuildTree,
  buildPatches,
  isTreeAvailable,
  servedReleases
} from '../../../publisher/network/release-cores.ts'
import { createExportDeps } from '../../../publisher/network/export-deps.ts'
import type { PublisherPeer } from '../../../publisher/network/publisher-peer.ts'
import { formatDuration } from '../../../core/base/quantities.ts'
import { unreportedSpreadMs } from '../../../core/rollout/progress/mirror-only.ts'
import { reportersOf } from '../../../core/records/authority/release-extensions.ts'
import { channelReleases } from '../../../core/rollout/state/release-facts.ts'
import { selectVerdicts } from '../../../net/offline/mirror-outcomes.ts'
import { releaseName } from '../../../publisher/release/select.ts'
import { loadStoredEvidence } from '../../../publisher/home/stored-evidence.ts'
import { warnOfExpiry } from '../../../publisher/home/trust-renewal.ts'
import { exportPath } from '../../shared/bundle-path.ts'
import { openSyncedHome } from '../home.ts'

/** `export`: writes statements and release data to a bundle or mirror, for nodes without peers. */
export async function exportRelease(context: CommandContext): Promise<CommandResult> {
  const { out, flags, args, signal } = context
  const mirror = flags.text('mirror')
  const file = exportPath(flags, 'give either -o FILE or --mirror DIR')
  const request = { subject: 'releases', needsFleet: true } as const
  const { publisher, authority } = await openSyncedHome(context, request)
  const pool = await loadStoredEvidence(publisher, authority)
  const nowMs = (): number => publisher.clock.wallMs()
  const release = selectExportRelease({ authority, pool, nowMs }, args[0] ?? '')
  if (mirror === null) await checkOutputPath(publisher.disk, file)
  warnOfExpiry(context, publisher, authority.trustState)
  if (context.dryRun) return { message: `would write ${file}` }
  return await withPeer(context, { publisher, authority, network: null }, async (peer) => {
    const deps = createExportDeps(publisher, peer, authority)
    const onBytes = (bytes: number): void => out.progress('writing', `${bytes} bytes`)
    const served = servedReleases(authority.trustState)
    const usual = mirror === null ? newestPerChannel(served) : served
    const releases = release === null ? usual : [release]
    await buildMissingCores(context, publisher, peer, releases)
    const view = await (mirror === null
      ? exportBundle(deps, { file, release, channel: null, platform: null, signal, onBytes })
      : exportMirror(deps, { folder: file, releases, kept: served, signal, onBytes }))
    if (mirror !== null) noteMissingOutcomes(context, deps)
    const lines = [view.message, `join    ${view.join}`]
    return out.conclude(mirror === null ? 'export' : 'mirror', { ...view }, lines)
  })
}

/** Nodes that have only the mirror wait for verdicts, which an early export lacks. */
function noteMissingOutcomes({ out }: CommandContext, storage: BundleStorage): void {
  const { trustState } = storage.authority
  const decided = new Set(selectVerdicts(storage).map(({ release }) => release))
  for (const { body } of newestPerChannel(servedReleases(trustState))) {
    const facts = channelReleases(trustState, body.channel).at(-1)
    if (facts === undefined || facts.first || facts.aborted || decided.has(facts.hex)) continue
    if (body.policy.plan.nodes <= 1 && (reportersOf(body)?.length ?? 0) === 0) continue
    const limit = formatDuration(2 * unreportedSpreadMs(body.policy))
    const otherwise =
      body.policy.plan.nodes <= 1
        ? `otherwise they install it within ${limit}, even if it has failed`
        : 'if no node can report, release with --nodes 1'
    out.warn(
      `nodes that have only this mirror wait until it says that the fleet has completed ${releaseName(facts.known)}: then run ota-publish status and export again; ${otherwise}`
    )
  }
}

/** Expects `served` to be sorted newest first. */
function newestPerChannel(served: readonly KnownRelease[]): readonly KnownRelease[] {
  const channels = new Set<string>()
  return served.filter(({ body }) => {
    const isFirst = !channels.has(body.channel)
    channels.add(body.channel)
    return isFirst
  })
}

/** Builds missing cores from their packed folders. */
async function buildMissingCores(
  context: CommandContext,
  publisher: PublisherContext,
  peer: PublisherPeer,
  releases: readonly KnownRelease[]
): Promise<void> {
  for (const artifact of releases.flatMap(({ body }) => body.artifacts)) {
    if (!(await isTreeAvailable(publisher, peer, artifact))) continue
    context.out.progress('preparing the download', artifact.platform)
    await tryBuildTree(publisher, peer, artifact)
    await buildPatches(publisher, peer, artifact)
  }
}
