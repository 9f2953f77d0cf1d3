/** `ota-node import` and `export`. Both go through the daemon if one is running. */
import { realpath, stat } from 'node:fs/promises'
import { OtaError, orNull } from '../../../core/base/errors.ts'
import { HOUR } from '../../../core/base/units.ts'
import type { OutputValue } from '../../shared/output.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { readConfig } from '../../../host/config/read-config.ts'
import type { NodeConfig } from '../../../host/config/schema.ts'
import { resolveConfigFile, resolveHome, askDaemon } from '../paths.ts'
import type { ExportSummary } from '../../../net/offline/export-bundle.ts'
import type { ImportSummary } from '../../../net/offline/import-bundle.ts'
import type { MirrorSummary } from '../../../net/offline/export-mirror.ts'
import type { BundleStorage } from '../../../net/offline/bundle-storage.ts'
import { exportPath } from '../../shared/bundle-path.ts'

/** Generous, because a bundle can be several gigabytes. */
const withinMs = 6 * HOUR

export async function importFile(context: CommandContext): Promise<CommandResult> {
  const { args, flags, out } = context
  const file = await resolveBundlePath(args[0] ?? '')
  const config = await loadConfig(context)
  if (context.dryRun) return await dryRunImport(context, file, config)
  const all = flags.has('all')
  out.progress('importing', file)
  const fromDaemon = await tryDaemon<ImportSummary>(context, 'import', { file, all: String(all) })
  const { formatRejections, importBundle } = await import('../../../net/offline/import-bundle.ts')
  const view =
    fromDaemon ??
    (await withoutDaemon(context, config, (storage, platform) =>
      importBundle(storage, { file, platform: all ? null : platform, signal: context.signal })
    ))
  for (const line of formatRejections(view)) out.note(line)
  const data = view as unknown as OutputValue // The view is plain JSON.
  out.result('import', data, view.message)
  const isNew = view.statements.new + view.evidence + view.cores.new > 0
  const next =
    fromDaemon === null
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
  return out.conclude('import', data, `${file} is intact; nothing was imported`)
}

export async function exportFile(context: CommandContext): Promise<CommandResult> {
  const { args, flags, out } = context
  const mirror = flags.text('mirror')
  const file = exportPath(flags, 'pass either -o FILE or --mirror DIR')
  const release = args[0] ?? ''
  const config = await loadConfig(context)
  if (context.dryRun) return { message: `would write ${file}` }
  out.progress('exporting', file)
  const request = { file, release, mirror: String(mirror !== null) }
  const fromDaemon = await tryDaemon<ExportSummary | MirrorSummary>(context, 'export', request)
  const view =
    fromDaemon ??
    (await withoutDaemon(context, config, async (storage, platform) => {
      const bundles = await import('../../../net/offline/export-bundle.ts')
      const { trustState } = storage.authority
      const selected = bundles.selectExportRelease(storage, release, config.channel)
      const options = { release: selected, channel: config.channel, signal: context.signal }
      if (mirror === null)
        return await bundles.exportBundle(storage, { ...options, file, platform })
      const mirrors = await import('../../../net/offline/export-mirror.ts')
      const all = mirrors.selectMirrorReleases(trustState, { ...options, folder: file })
      return await mirrors.exportMirror(storage, { ...all, signal: context.signal })
    }))
  const lines = [view.message, `join    ${view.join}`]
  return out.conclude(mirror === null ? 'export' : 'mirror', { ...view }, lines)
}

/** Null if no daemon answers. It runs the same functions, so its response has their type. */
async function tryDaemon<T>(
  context: CommandContext,
  command: 'import' | 'export',
  args: Readonly<Record<string, string>>
): Promise<T | null> {
  const call = { method: 'POST', path: `/command/${command}`, args, withinMs } as const
  return await orNull(() => askDaemon<T>(context, call), 'NO_PEERS')
}

async function withoutDaemon<T>(
  context: CommandContext,
  config: NodeConfig,
  work: (storage: BundleStorage, platform: string) => Promise<T>
): Promise<T> {
  const { withLockedHome } = await import('../../../daemon/bundles/without-daemon.ts')
  const { platform } = await import('../../../daemon/bundles/home-storage.ts')
  return await withLockedHome(resolveHome(context), config, (storage) => work(storage, platform))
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
