/** Unpacks tar files with the system's `tar`, which detects the compression. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { OtaError } from '../../../core/base/errors.ts'
import { showHidden } from '../../../core/base/user-text.ts'
import { systemPath } from '../../sandbox/jail/system-mounts.ts'
import { errnoOf } from '../../system/system-errors.ts'
import { windowsPrograms } from '../../system/user-folders.ts'

/** GNU tar prints the first for each extended attribute in an archive from macOS. */
const harmless = /^$|Ignoring unknown extended header|Removing leading|time stamp/
const hint = 'unpack the archive yourself and name the folder'

/** `tar` refuses entries outside the folder, also through links. Throws `BAD_TREE`. */
export async function unpackTar(file: string, into: string): Promise<void> {
  const env = {
    // The tar of Git for Windows, which may come first in PATH, reads `C:` as a host name.
    PATH: process.platform === 'win32' ? windowsPrograms() : systemPath,
    // In the C locale, bsdtar cannot write names outside ASCII.
    LC_ALL: process.platform === 'darwin' ? 'en_US.UTF-8' : 'C.UTF-8'
  }
  const args = ['-x', '-f', file, '-C', into, '--no-same-owner']
  const child = spawn('tar', args, { env, stdio: ['ignore', 'ignore', 'pipe'] })
  let reason = ''
  createInterface({ input: child.stderr }).on('line', (line) => {
    if (!harmless.test(line)) reason ||= showHidden(line)
  })
  try {
    await once(child, 'close')
  } catch (cause) {
    if (errnoOf(cause) !== 'ENOENT') throw cause
    throw new OtaError('UNSUPPORTED', 'tar is not installed', {
      hint: `install it, or ${hint}`,
      cause
    })
  }
  if (child.exitCode === 0) return
  throw new OtaError('BAD_TREE', `"${file}" cannot be unpacked: ${reason || 'unknown error'}`, {
    hint: `create it again, or ${hint}`
  })
}
