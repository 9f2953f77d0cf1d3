/**
 * Preloaded, this gives a Node process what Electron documents for its main process: it survives an
 * uncaught exception, and `fs` treats an `.asar` file as a read-only folder unless `original-fs` is
 * used. The content of an archive is the folder that the file's first line names.
 */
import fs from 'node:fs'
import Module, { syncBuiltinESMExports } from 'node:module'

type Call = (...args: unknown[]) => unknown

const original = { ...fs, promises: { ...fs.promises } }

Object.defineProperty(process.versions, 'electron', { value: '45.0.0', enumerable: true })
// Electron shows its dialog here.
process.on('uncaughtException', () => undefined)

/** Maps a path in an archive to its content. Throws if the archive is not valid. */
function mapped(path: unknown): unknown {
  const [, archive, rest = ''] = /^(.*?\.asar)(\/.*)?$/.exec(String(path)) ?? []
  if (archive === undefined || original.existsSync(`${archive}/`)) return path
  const [folder = ''] = original.existsSync(archive)
    ? original.readFileSync(archive, 'latin1').split('\n')
    : []
  if (!folder.startsWith('/')) throw new Error(`Invalid package ${archive}`)
  return folder + rest
}

for (const name of ['open', 'lstat', 'stat', 'readdir', 'readFile', 'copyFile', 'rm'] as const) {
  const call = original.promises[name] as Call
  Reflect.set(fs.promises, name, async (path: unknown, ...rest: unknown[]) =>
    call(mapped(path), ...rest)
  )
}
syncBuiltinESMExports()

const load = Reflect.get(Module, '_load') as Call
Reflect.set(Module, '_load', (name: unknown, ...rest: unknown[]) =>
  name === 'original-fs' ? original : load(name, ...rest)
)
