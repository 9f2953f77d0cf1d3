/** `ota-node import` and `export`. Both go through the daemon if one is running. */
import { realpath, stat } from 'node:fs/promises'
import { resolve } from 'node:path'
import { isOtaError, OtaError } from '../../../core/base/errors.ts'
import { HOUR } from '../../../core/base/units.ts'
import { callDaemon } from '../../../net/control/client.ts'
import type { OutputValue } from '../../shared/output.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { readConfig } from '../../../host/config/read-config.ts'
import type { NodeConfig } from '../../../host/config/schema.ts'
import { resolveConfigFile, controlSocket, resolveHome } from '../paths.ts'
import type { ExportSummary } from '../../../net/offline/export-bundle.ts'
import type { ImportSummary } from '../../../net/offline/import-bundle.ts'
import type { MirrorSummary } from '../../../net/offline/export-mirror.ts'
import { resolveBundleOutput } from '../../shared/bundle-path.ts'

/** Generous, because a bundle can be several gigabytes. */
const withinMs = 6 * HOUR

export async function importFile(context: CommandContext): Promise<CommandResult> {
  const { args, flags, out } = context
  const file = await resolveBundlePath(args[0] ?? '')
  const config = await loadConfig(context)
  if (context.dryRun) return await dryRunImport(context, file, config)
  const all = flags.has('all')
  out.progress('importing', file)
  let isOffline = false
  const view = await callDaemonOr<ImportSummary>(
    context,
    { command: 'import', args: { file, all: String(all) } },
    async () => {
      isOffline = true
      const { withLockedHome } = await import('../../../daemon/bundles/without-daemon.ts')
      const { importBundle } = await import('../../../net/offline/import-bundle.ts')
      const { platform } = await import('../../../daemon/bundles/home-storage.ts')
      return await withLockedHome(resolveHome(context), config, async (storage) => {
        const options = { file, platform: all ? null : platform, signal: context.signal }
        return await importBundle(storage, options)
      })
    }
  )
  const { formatRejections } = await import('../../../net/offline/import-bundle.ts')
  for (const line of formatRejections(view)) out.note(line)
  const data = view as unknown as OutputValue // The view is plain JSON.
  out.result('import', data, view.message)
  const isNew = view.statements.new + view.evidence + view.cores.new > 0
  const next = isOffline
    ? 'it takes effect at the next start: ota-node run'
    : 'see what happens next: ota-node why'
  if (isNew) out.note(next)
  return { data }
}

/** Checks only the file's integrity. `ota-node verify` validates its statements. */
async function dryRunImport(
  { out }: CommandContext,
  file: string,
  config: NodeConfig
): Promise<CommandResult> {
  const { realDisk } = await import('../../../host/system/disk.ts')
  const { readBundle } = await import('../../../net/feed/bundle/read.ts')
  const { parseJoin } = await import('../../../core/trust/join-string.ts')
  const network = config.network === null ? null : parseJoin(config.network).network
  const bundle = await readBundle(realDisk(), file, { network })
  const data = {
    network: bundle.network,
    papers: bundle.records.length,
    cores: bundle.cores.length
  }
  out.result('import', data, `${file} is intact; nothing was imported`)
  return { data }
}

export async function exportFile(context: CommandContext): Promise<CommandResult> {
  const { args, flags, out } = context
  const mirror = flags.text('mirror')
  if (mirror !== null && flags.text('output') !== null) {
    throw new OtaError('USAGE', 'cannot export a file and a mirror at the same time', {
      hint: 'pass either -o FILE or --mirror DIR'
    })
  }
  const file = mirror === null ? resolveBundleOutput(flags.text('output')) : resolve(mirror)
  const release = args[0] ?? ''
  const config = await loadConfig(context)
  if (context.dryRun) return { message: `would write ${file}` }
  out.progress('exporting', file)
  const request = { file, release, mirror: String(mirror !== null) }
  const view = await callDaemonOr<ExportSummary | MirrorSummary>(
    context,
    { command: 'export', args: request },
    async () => {
      const { withLockedHome } = await import('../../../daemon/bundles/without-daemon.ts')
      const { exportBundle, selectExportRelease } =
        await import('../../../net/offline/export-bundle.ts')
      const { platform } = await import('../../../daemon/bundles/home-storage.ts')
      const { channel } = config
      return await withLockedHome(resolveHome(context), config, async (storage) => {
        const selected = selectExportRelease(storage.authority.trustState, release)
        if (mirror !== null) {
          const { exportMirror, selectMirrorReleases } =
            await import('../../../net/offline/export-mirror.ts')
          const { trustState } = storage.authority
          const all = selectMirrorReleases(trustState, { folder: file, release: selected, channel })
          return await exportMirror(storage, { ...all, signal: context.signal })
        }
        const options = { file, release: selected, channel, platform, signal: context.signal }
        return await exportBundle(storage, options)
      })
    }
  )
  const data = view as unknown as OutputValue // The view is plain JSON.
  out.result(mirror === null ? 'export' : 'mirror', data, [view.message, `join    ${view.join}`])
  return { data }
}

interface BundleCommand {
  readonly command: 'import' | 'export'
  readonly args: Readonly<Record<string, string>>
}

/** Sends the command to the daemon, or calls `fallback` if none answers. */
async function callDaemonOr<T extends object>(
  context: CommandContext,
  { command, args }: BundleCommand,
  fallback: () => Promise<T>
): Promise<T> {
  try {
    const path = `/command/${command}`
    const call = { method: 'POST', path, args, withinMs } as const
    const response = await callDaemon(await controlSocket(context), call)
    // The daemon runs the same functions, so its response has the same type.
    return response as T
  } catch (error) {
    if (!isOtaError(error, 'NO_PEERS')) throw error
  }
  return await fallback()
}

async function loadConfig(context: CommandContext): Promise<NodeConfig> {
  const { file, named } = resolveConfigFile(context)
  const { env } = context.terminal
  return (await readConfig({ file, named, env, flags: {} })).config
}

/** Resolves symlinks and rejects a folder. */
async function resolveBundlePath(input: string): Promise<string> {
  const path = await realpath(input).catch((cause: unknown) => {
    throw new OtaError('USAGE', `there is no file "${input}"`, { cause })
  })
  if (!(await stat(path)).isDirectory()) return path
  const line = `urls = [${JSON.stringify(path)}]`
  throw new OtaError('USAGE', `"${input}" is a folder`, {
    hint: `to use it as a mirror, add ${line} under [mirrors] in the configuration`
  })
}
