/** Loads a program from its bundle, which starts in a third of the time of its thousand modules. */
import { readFileSync, statSync } from 'node:fs'
import { enableCompileCache, SourceMap, type SourceMapPayload } from 'node:module'
import { fileURLToPath } from 'node:url'

export type ProgramName = 'ota-node' | 'ota-publish'

/** These load so few modules that parsing a bundle takes longer, or more of a launcher's memory. */
const lightCommands: Readonly<Record<ProgramName, readonly string[]>> = {
  'ota-node': ['help', '--help', '--version', 'status', 'run'],
  'ota-publish': ['help', '--help', '--version']
}

const bundleOf = (program: ProgramName): URL =>
  new URL(`../../bin/${program}.bundle.mjs`, import.meta.url)
const modifiedMs = (file: URL): number => statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? -1

/** False in a clone in which only `tsc` has run since the last build. */
export function hasCurrentBundle(program: ProgramName): boolean {
  const compiledMs = modifiedMs(new URL('../../.tsbuildinfo', import.meta.url))
  return modifiedMs(bundleOf(program)) > compiledMs
}

/** The exports of the program's main module, which `unbundled` imports from `lib`. */
export async function loadProgram<T>(
  program: ProgramName,
  unbundled: () => Promise<T>
): Promise<T> {
  // As `ignoreDebugSignal` does, and before any other module loads.
  process.on('SIGUSR1', () => undefined)
  const isLight = lightCommands[program].includes(process.argv[2] ?? 'help')
  if (isLight || !hasCurrentBundle(program)) return await unbundled()
  // A daemon would keep the cache in memory for as long as it runs.
  if (process.argv[2] !== 'daemon') await cacheCompiledCode()
  mapStackTraces(bundleOf(program))
  return (await import(bundleOf(program).href)) as T
}

async function cacheCompiledCode(): Promise<void> {
  const uid = process.geteuid?.()
  if (uid === undefined || 'NODE_DISABLE_COMPILE_CACHE' in process.env) return
  const { compileCacheFolder } = await import('./compile-cache.ts')
  const folder = compileCacheFolder(process.env, uid)
  if (folder !== null) enableCompileCache(folder)
}

/** Makes stack traces name source lines. The map is read when the first trace is formatted. */
function mapStackTraces(bundle: URL): void {
  const loadedMs = modifiedMs(bundle)
  const format = Error.prepareStackTrace.bind(Error)
  let map: WeakRef<SourceMap> | undefined
  const locate = (line: number, column: number): string | null => {
    // After an upgrade, the map describes another bundle.
    if (modifiedMs(bundle) !== loadedMs) return null
    const sourceMap = map?.deref() ?? readMap(bundle)
    map = new WeakRef(sourceMap)
    const entry = sourceMap.findEntry(line - 1, column - 1)
    if (!('originalSource' in entry)) return null
    const source = fileURLToPath(new URL(entry.originalSource, bundle))
    return `${source}:${entry.originalLine + 1}:${entry.originalColumn + 1}`
  }
  Error.prepareStackTrace = (error, frames) => {
    const trace = String(format(error, frames))
    // Node's streams format the trace of every failed call, and reading the map takes half a second.
    if ('syscall' in error) return trace
    try {
      return trace.replaceAll(/(file:\S+):(\d+):(\d+)/g, (text, url, line, column) =>
        url === bundle.href ? (locate(Number(line), Number(column)) ?? text) : text
      )
    } catch {
      // A missing map must not hide the error.
      return trace
    }
  }
}

function readMap(bundle: URL): SourceMap {
  const payload = JSON.parse(
    readFileSync(new URL(`${bundle.href}.map`), 'utf8')
  ) as SourceMapPayload
  return new SourceMap(payload)
}
