/** Keeps root's files out of a user's folder, where that user could neither read nor replace them. */
import { lstatSync, mkdirSync, readdirSync, realpathSync, rmdirSync, statSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { isOtaError, OtaError } from '../../core/base/errors.ts'

export interface FolderOwner {
  /** Throws `NO_PERMISSION` if this process is root, and the folder is another user's. */
  require(): void
  /** Adds the repair to an error that root's files in the folder may have caused. */
  explain<T>(error: T): T | OtaError
}

/** Versions are only read, and may have many files. */
const releaseFolder = /\/versions\/[^/.]+$/

/** `marker` is the entry that the program makes first in its folder, and so tells whose that is. */
export function folderOwner(folder: string, marker: string): FolderOwner {
  let otherUser: number | null | undefined
  let hasRootsFiles: boolean | undefined
  return {
    require() {
      if (process.geteuid?.() !== 0) return
      if (otherUser === undefined) otherUser = findOtherUser(resolve(folder, marker))
      if (otherUser === null) return
      const text = `"${resolve(folder)}" is for the user with id ${otherUser}, so root does not write there`
      const hint = 'run the program as that user, or give root a folder of its own, as sudo -H does'
      throw new OtaError('NO_PERMISSION', text, { hint, facts: { owner: otherUser } })
    },
    explain(error) {
      const uid = process.geteuid?.() ?? 0
      if (uid <= 0 || !mayBeDenial(error)) return error
      hasRootsFiles ??= ownerOf(folder) === 0 || containsRootsFile(folder)
      if (!hasRootsFiles) return error
      const path = realpathSync(folder).replaceAll("'", "'\\''")
      const hint = `run: sudo chown -R ${uid}:${process.getegid?.()} '${path}'`
      // A warning and an uncaught error show no hint.
      const text = `${error.message}; root owns files in the folder, so ${hint}`
      return new OtaError('NO_PERMISSION', text, { cause: error, hint, facts: error.facts })
    }
  }
}

/** The core store reports a denial as an internal error. */
function mayBeDenial(error: unknown): error is OtaError {
  if (!isOtaError(error) || error.hint !== null || error.facts['errno'] === 'EROFS') return false
  return error.code === 'NO_PERMISSION' || error.code === 'INTERNAL'
}

function findOtherUser(marker: string): number | null {
  let existing = marker
  while (ownerOf(existing) === null && dirname(existing) !== existing) existing = dirname(existing)
  const owner = ownerOf(existing)
  if (owner === null || owner === 0) return null
  const { SUDO_UID, PKEXEC_UID } = process.env
  if ([ownerOf(homedir()), Number(SUDO_UID ?? PKEXEC_UID)].includes(owner)) return owner
  // Root may start an installation anywhere else, such as on a container's volume.
  return existing === marker && ownerOfNewFiles(dirname(marker)) !== owner ? owner : null
}

/** Some file systems show one owner for all files, also for those of root. */
function ownerOfNewFiles(folder: string): number | null {
  const probe = join(folder, `.owner-${process.pid}`)
  return unlessDenied(() => {
    mkdirSync(probe)
    const owner = ownerOf(probe)
    rmdirSync(probe)
    return owner
  })
}

function containsRootsFile(folder: string): boolean {
  return (unlessDenied(() => readdirSync(folder)) ?? []).some((name) => {
    const path = join(folder, name)
    const found = unlessDenied(() => lstatSync(path))
    if (found === null || found.uid === 0) return found !== null
    return found.isDirectory() && !releaseFolder.test(path) && containsRootsFile(path)
  })
}

function ownerOf(path: string): number | null {
  return unlessDenied(() => statSync(path).uid)
}

/** Null also for a missing file. The operation that needs it reports that. */
function unlessDenied<T>(read: () => T): T | null {
  try {
    return read()
  } catch {
    return null
  }
}
