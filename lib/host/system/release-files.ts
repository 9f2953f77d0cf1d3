/**
 * The file operations for trees that may contain `.asar` files. Electron's `fs` treats such a file
 * as a folder, and cannot create, read or remove the file itself.
 */
import type * as nodeFs from 'node:fs'
import promises from 'node:fs/promises'

type Operation = (...args: readonly unknown[]) => unknown

/** `node:fs/promises`, except in Electron. */
export const fs: typeof promises = 'electron' in process.versions ? withArchivesAsFiles() : promises

/** A path inside an archive still goes to Electron, because the bundled version may lie in one. */
function withArchivesAsFiles(): typeof promises {
  const original = loadOriginalFs()
  if (original === null) return promises
  const isInArchive = (path: string): boolean =>
    [...path.matchAll(/\.asar(?=[\\/])/gi)].some(({ index }) => {
      try {
        return original.statSync(path.slice(0, index + '.asar'.length)).isFile()
      } catch {
        return false
      }
    })
  return new Proxy(promises, {
    get:
      (_, name): Operation =>
      (path, ...rest) => {
        const inside = `${String(path)}${name === 'readdir' ? '/' : ''}`
        const chosen = isInArchive(inside) ? promises : original.promises
        return (Reflect.get(chosen, name) as Operation)(path, ...rest)
      }
  })
}

/** Null where a program only claims to be Electron. */
function loadOriginalFs(): typeof nodeFs | null {
  const require = process.getBuiltinModule('node:module').createRequire(import.meta.url)
  try {
    return require('original-fs') as typeof nodeFs
  } catch {
    return null
  }
}
