import { checkOutputPath } from '../../../net/offline/check-output-path.ts'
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
import { loadStoredEvidence } from '../../../publisher/stored-evidence.ts'
import { warnOfExpiry } from '../../../publisher/trust-expiry.ts'
import { exportPath } from '../../shared/bundle-path.ts'
import { openHome } from '../home.ts'

/** `export`: writes statements and release data to a bundle or mirror, for nodes without peers. */
export async function exportRelease(context: CommandContext): Promise<CommandResult> {
  const { out, flags, args, signal } = context
  const { publisher, authority } = await openHome(context)
  const mirror = flags.text('mirror')
  const file = exportPath(flags, 'give either -o FILE or --mirror DIR')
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
    const lines = [view.message, `join    ${view.join}`]
    return out.conclude(mirror === null ? 'export' : 'mirror', { ...view }, lines)
  })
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
