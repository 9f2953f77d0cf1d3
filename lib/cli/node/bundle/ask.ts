import { realpath, stat } from 'node:fs/promises'
import { resolve } from 'node:path'
import { isOtaError, OtaError } from '../../../base/errors.ts'
import { HOUR } from '../../../base/units.ts'
import { callDaemon } from '../../../control/client.ts'
import type { Value } from '../../frame/output.ts'
import type { Context, Outcome } from '../../frame/program.ts'
import { readConfig } from '../config/read.ts'
import type { NodeConfig } from '../config/schema.ts'
import { configFileOf, controlSocket, homeOf } from '../home.ts'
import type { ExportView } from './export.ts'
import type { ImportView } from './import.ts'
import type { MirrorView } from './mirror.ts'
import { outputOf } from './output.ts'

/** A daemon may have gigabytes to read and to write. */
const withinMs = 6 * HOUR

/** `ota-node import`. */
export async function importFile(context: Context): Promise<Outcome> {
  const { args, flags, out } = context
  const file = await fileOf(args[0] ?? '')
  const config = await configOf(context)
  if (context.dryRun) return await tryOut(context, file, config)
  const all = flags.has('all')
  out.progress('importing', file)
  let isForLater = false
  const view = await asked<ImportView>(
    context,
    { word: 'import', args: { file, all: String(all) } },
    async () => {
      isForLater = true
      const { onShelf } = await import('./alone.ts')
      const { importBundle } = await import('./import.ts')
      const { platform } = await import('./shelf.ts')
      return await onShelf(homeOf(context), config, async (shelf) => {
        const wish = { file, platform: all ? null : platform, signal: context.signal }
        return await importBundle(shelf, wish)
      })
    }
  )
  const { refusedLines } = await import('./import.ts')
  for (const line of refusedLines(view)) out.note(line)
  const data = view as unknown as Value // plain JSON: numbers, texts and lists of them
  out.result('import', data, view.message)
  const isNew = view.statements.new + view.evidence + view.cores.new > 0
  const next = isForLater
    ? 'the next start finds it: ota-node run'
    : 'what becomes of it: ota-node why'
  if (isNew) out.note(out.typed(next))
  return { data }
}

/** The file alone: whether it is whole. What its statements are worth is for `verify` to say. */
async function tryOut({ out }: Context, file: string, config: NodeConfig): Promise<Outcome> {
  const { realDisk } = await import('../../../host/disk.ts')
  const { readBundle } = await import('../../../feed/bundle/read.ts')
  const { parseJoin } = await import('../../../trust/join.ts')
  const network = config.network === null ? null : parseJoin(config.network).network
  const bundle = await readBundle(realDisk(), file, { network })
  const data = {
    network: bundle.network,
    papers: bundle.papers.length,
    cores: bundle.cores.length
  }
  out.result('import', data, `${file} is whole; nothing of it was taken`)
  return { data }
}

/** `ota-node export`. */
export async function exportFile(context: Context): Promise<Outcome> {
  const { args, flags, out } = context
  const mirror = flags.text('mirror')
  if (mirror !== null && flags.text('output') !== null) {
    throw new OtaError('USAGE', 'a file and a mirror are two exports', {
      hint: 'give either -o FILE or --mirror DIR'
    })
  }
  const file = mirror === null ? outputOf(flags.text('output')) : resolve(mirror)
  const release = args[0] ?? ''
  const config = await configOf(context)
  if (context.dryRun) return { message: `would write ${file}` }
  out.progress('exporting', file)
  const order = { file, release, mirror: String(mirror !== null) }
  const view = await asked<ExportView | MirrorView>(
    context,
    { word: 'export', args: order },
    async () => {
      const { onShelf } = await import('./alone.ts')
      const { exportBundle, wishedRelease } = await import('./export.ts')
      const { platform } = await import('./shelf.ts')
      const { channel } = config
      return await onShelf(homeOf(context), config, async (shelf) => {
        const wished = wishedRelease(shelf.authority.believed, release)
        if (mirror !== null) {
          const { exportMirror, mirrorWish } = await import('./mirror.ts')
          const { believed } = shelf.authority
          const all = mirrorWish(believed, { folder: file, release: wished, channel })
          return await exportMirror(shelf, { ...all, signal: context.signal })
        }
        const wish = { file, release: wished, channel, platform, signal: context.signal }
        return await exportBundle(shelf, wish)
      })
    }
  )
  const data = view as unknown as Value // plain JSON: numbers, texts and lists of them
  out.result(mirror === null ? 'export' : 'mirror', data, [view.message, `join    ${view.join}`])
  return { data }
}

interface Order {
  readonly word: 'import' | 'export'
  readonly args: Readonly<Record<string, string>>
}

/** The daemon does it if one answers; else this process, on the home itself. */
async function asked<T extends object>(
  context: Context,
  { word, args }: Order,
  alone: () => Promise<T>
): Promise<T> {
  try {
    const path = `/command/${word}`
    const call = { method: 'POST', path, args, withinMs } as const
    const answer = await callDaemon(await controlSocket(context), call)
    // The daemon of this build answers in the shapes of this folder.
    return answer as T
  } catch (error) {
    if (!isOtaError(error, 'NO_PEERS')) throw error
  }
  return await alone()
}

async function configOf(context: Context): Promise<NodeConfig> {
  const { file, named } = configFileOf(context)
  const { env } = context.terminal
  return (await readConfig({ file, named, env, flags: {} })).config
}

/** The file itself, whatever links lead to it. */
async function fileOf(word: string): Promise<string> {
  const path = await realpath(word).catch((cause: unknown) => {
    throw new OtaError('USAGE', `there is no file "${word}"`, { cause })
  })
  if (!(await stat(path)).isDirectory()) return path
  const line = `urls = [${JSON.stringify(path)}]`
  throw new OtaError('USAGE', `"${word}" is a folder`, {
    hint: `a mirror is read where it lies: ${line} below [mirrors] of the configuration`
  })
}
