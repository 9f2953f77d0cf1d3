import { checkOutputPath } from '../../../net/offline/check-output-path.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { exportBundle, selectExportRelease } from '../../../net/offline/export-bundle.ts'
import { resolveBundleOutput } from '../../shared/bundle-path.ts'
import { exportMirror } from '../../../net/offline/export-mirror.ts'
import { OtaError } from '../../../core/base/errors.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import type { KnownRelease } from '../../../core/trust/state/known-statement.ts'
import { requireAuthority } from '../../../publisher/trust-store.ts'
import { absolute, createPublisherContext } from '../io.ts'
import { withPeer } from '../../../publisher/network/with-peer.ts'
import {
  tryBuildTree,
  buildPatches,
  isTreeAvailable,
  servedReleases
} from '../../../publisher/network/release-cores.ts'
import { createExportDeps } from '../../../publisher/network/export-deps.ts'
import type { PublisherPeer } from '../../../publisher/network/publisher-peer.ts'
import { warnOfExpiry } from '../../../publisher/trust-expiry.ts'

/** `export`: writes statements and release data to a bundle or mirror, for nodes without peers. */
export async function exportRelease(context: CommandContext): Promise<CommandResult> {
  const { out, flags, args, signal } = context
  const publisher = createPublisherContext(context)
  const authority = await requireAuthority(publisher)
  const mirror = flags.text('mirror')
  if (mirror !== null && flags.text('output') !== null) {
    throw new OtaError('USAGE', 'cannot export a file and a mirror at the same time', {
      hint: 'give either -o FILE or --mirror DIR'
    })
  }
  const file = mirror === null ? resolveBundleOutput(flags.text('output')) : absolute(mirror)
  const release = selectExportRelease(authority.trustState, args[0] ?? '')
  if (mirror === null) await checkOutputPath(publisher.disk, file)
  warnOfExpiry(context, publisher, authority.trustState)
  if (context.dryRun) return { message: `would write ${file}` }
  return await withPeer(context, { publisher, authority, network: null }, async (peer) => {
    const deps = createExportDeps(publisher, peer, authority)
    const onBytes = (bytes: number): void => out.progress('writing', `${bytes} bytes`)
    const served = servedReleases(authority.trustState)
    if (mirror !== null) {
      const releases = release === null ? served : [release]
      await buildMissingCores(context, publisher, peer, releases)
      const request = { folder: file, releases, kept: served, signal, onBytes }
      const view = await exportMirror(deps, request)
      out.result('mirror', { ...view }, [view.message, `join    ${view.join}`])
      return { data: { ...view } }
    }
    await buildMissingCores(
      context,
      publisher,
      peer,
      release === null ? newestPerChannel(served) : [release]
    )
    const noFilter = { channel: null, platform: null }
    const view = await exportBundle(deps, { file, release, ...noFilter, signal, onBytes })
    out.result('export', { ...view }, [view.message, `join    ${view.join}`])
    return { data: { ...view } }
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
    context.out.progress('building cores', artifact.platform)
    await tryBuildTree(publisher, peer, artifact)
    await buildPatches(publisher, peer, artifact)
  }
}
