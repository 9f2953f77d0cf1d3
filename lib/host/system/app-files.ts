/** Lists the files that an app has written, and tells its data from temporary files, caches and logs. */
import type { Stats } from 'node:fs'
import { lstat, readdir } from 'node:fs/promises'
import { unlessGone } from './files.ts'

/** In a node's home: files that the app wrote to a place that the next release lacks. */
export const rescuedFolder = 'rescued'
/** Begins the name of a container's folder in `rescued/`. */
export const rescuePrefix = 'container-'

export interface ListedFile {
  /** From the top of the listing. */
  readonly path: string
  /** The full path, exact even if it is not UTF-8. */
  readonly at: Buffer
  readonly stats: Stats
}

const scratchFolder = new RegExp(
  [
    String.raw`(?:[^/]*[._-])?caches?|__pycache__|[._]?(?:logs?|te?mp)|pids|lost\+found`,
    // Those of package managers and build tools.
    String.raw`\.(?:npm|yarn|pnpm-store|node-gyp|bundle|next|pm2)|\.config/(?:configstore|nextjs-nodejs)`
  ]
    .map((names) => `(?:^|/)(?:${names})/`)
    .join('|'),
  'i'
)
const scratchName =
  /[._]log(?:[.-][\d-]+)?(?:\.gz)?$|\.(?:pid|lock|pyc|te?mp|cache)$|^(?:nohup\.out|\.\w+_history)$/
/** LevelDB, RocksDB and Kafka keep their newest records in such files. */
const numberedLog = /^\d+\.log$/
/** Of the entries of one folder that are read at once. */
const batchSize = 256

/**
 * Whether a relative path looks like a temporary file, a cache or a log. A folder's path ends with a
 * slash. This is a guess, so it must not decide that a file is deleted.
 */
export function isScratch(path: string): boolean {
  const name = path.slice(path.lastIndexOf('/') + 1)
  return scratchFolder.test(path) || (scratchName.test(name) && !numberedLog.test(name))
}

/** The outermost of the usual folders for such files that has `path`, with a slash at its end; or null. */
export function scratchFolderOf(path: string): string | null {
  const found = scratchFolder.exec(path)
  return found && path.slice(0, found.index + found[0].length)
}

/**
 * Yields everything below `root` but folders, and follows no link. `isSkipped` gets the path of a
 * folder with a slash at its end. Throws system errors, except for what has vanished meanwhile.
 */
export async function* listFiles(
  root: string,
  isSkipped: (path: string) => boolean = () => false
): AsyncGenerator<ListedFile> {
  const top = Buffer.from(`${root}/`)
  const folders = [top]
  for (const folder of folders) {
    const names = (await unlessGone(readdir(folder, 'buffer'))) ?? []
    for (let from = 0; from < names.length; from += batchSize) {
      const batch = names.slice(from, from + batchSize).map(async (name) => {
        const at = Buffer.concat([folder, name])
        return { at, path: String(at.subarray(top.length)), stats: await unlessGone(lstat(at)) }
      })
      for (const { at, path, stats } of await Promise.all(batch)) {
        if (stats === null || isSkipped(stats.isDirectory() ? `${path}/` : path)) continue
        if (stats.isDirectory()) folders.push(Buffer.concat([at, Buffer.from('/')]))
        else yield { path, at, stats }
      }
    }
  }
}
