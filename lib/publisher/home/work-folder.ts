/** Temporary folders under `HOME/work`. Their names, `PID-RANDOM`, identify the owning process. */
import { alloc, toHex } from '../../core/base/bytes.ts'
import { errorCode } from '../../core/base/errors.ts'
import type { PublisherContext } from '../context.ts'

/** Runs with a new work folder and always removes it afterwards. */
export async function withWorkFolder<T>(
  { disk, random, paths }: PublisherContext,
  run: (folder: string) => Promise<T>
): Promise<T> {
  const folder = `${paths.home}/work/${process.pid}-${toHex(random.fill(alloc(8)))}`
  await disk.makeFolder(folder, 0o700)
  try {
    return await run(folder)
  } finally {
    await disk.remove(folder)
  }
}

/**
 * Removes the work folders of processes that have exited. A folder without a pid in its name is
 * kept, because an older ota-publish may still be using it.
 */
export async function removeAbandonedWorkFolders({ disk, paths }: PublisherContext): Promise<void> {
  for (const name of await disk.list(`${paths.home}/work`)) {
    const pid = /^([1-9]\d*)-/.exec(name)?.[1]
    if (pid !== undefined && !isAlive(Number(pid))) await disk.remove(`${paths.home}/work/${name}`)
  }
}

function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch (error) {
    return errorCode(error) === 'EPERM'
  }
}
