/** Finds out for the node's status whether its home folder is full or cannot be written. */

import { join } from 'node:path'
import { alloc } from '../../core/base/bytes.ts'
import { attempt, isOtaError, orNull } from '../../core/base/errors.ts'
import { diskMarginBytes } from '../../core/base/limits.ts'
import type { Clock, Disk } from '../../core/base/ports.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import type { Authority } from '../../core/authority/authority.ts'
import type { NodeFaults } from '../../core/records/node-faults.ts'

type DiskFault = NonNullable<NodeFaults['disk']>

export interface WriteFault extends DiskFault {
  readonly message: string
}

interface DiskCheckDeps {
  readonly clock: Clock
  readonly disk: Disk
  readonly home: string
  readonly authority: Pick<Authority, 'writeError'>
}

const writtenFolders = ['daemon', '', 'run', 'tmp', 'versions', 'state']
const intervalMs = 15 * SECOND
/** A slow disk must not delay the status, which then has the previous result. */
const waitMs = SECOND / 2

/**
 * Returns a function that tells whether the home can be written. It tries a write, because free
 * space says nothing of a read-only mount, a quota or a lack of inodes.
 */
export function createDiskCheck(deps: DiskCheckDeps): () => Promise<DiskFault | null> {
  const { clock, authority } = deps
  let fault: DiskFault | null = null
  let dueMs = -Infinity
  const refresh = async (): Promise<void> => {
    dueMs = Infinity
    try {
      fault = await checkDisk(deps)
    } finally {
      dueMs = clock.steadyMs() + intervalMs
    }
  }
  return async () => {
    if (clock.steadyMs() >= dueMs) {
      const done = new AbortController()
      await Promise.race([refresh(), sleep(clock, waitMs, done.signal)]).finally(() => done.abort())
    }
    const code = authority.writeError
    return fault ?? (code === null ? null : { code, freeBytes: null })
  }
}

async function checkDisk(deps: DiskCheckDeps): Promise<DiskFault | null> {
  const freeBytes = await orNull(() => deps.disk.freeBytes(deps.home))
  if (freeBytes !== null && freeBytes < diskMarginBytes) return { code: 'NO_SPACE', freeBytes }
  const fault = await findWriteFault(deps, ['daemon'])
  return fault && { code: fault.code, freeBytes: fault.freeBytes }
}

/** Tries a write in each of these folders of the home. By default, in all that a start needs. */
export async function findWriteFault(
  { disk, home }: Pick<DiskCheckDeps, 'disk' | 'home'>,
  names = writtenFolders
): Promise<WriteFault | null> {
  for (const folder of names.map((name) => join(home, name))) {
    const path = join(folder, 'write-check')
    const error = await attempt(async () => {
      await disk.remove(path)
      await disk.create(path, alloc(1), 0o600)
    })
    await orNull(() => disk.remove(path))
    // A missing folder is created by the next start.
    if (!isOtaError(error) || error.facts['errno'] === 'ENOENT') continue
    const { code, message } = error
    const freeBytes = code === 'NO_SPACE' ? await orNull(() => disk.freeBytes(folder)) : null
    return { code, message, freeBytes }
  }
  return null
}
