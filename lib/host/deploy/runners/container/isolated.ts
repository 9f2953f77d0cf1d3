/** Runs a container's starter apart from the host's network and processes. */
import { MINUTE } from '../../../../core/base/units.ts'
import type { ContainerName } from '../../../container/job.ts'
import { lockPath, removeContainer } from '../../../container/remove.ts'
import { onDisk } from '../../../system/system-errors.ts'
import { waitForLock } from '../../../system/file-lock.ts'

/** The command gets an empty network. Its containers die with it, and it dies with the daemon. */
export function isolated(argv: readonly string[]): readonly string[] {
  const namespaces = ['--net', '--pid', '--fork', '--kill-child=KILL', '--mount-proc']
  return ['setpriv', '--pdeathsig', 'KILL', 'unshare', ...namespaces, ...argv]
}

/** After a kill, the starter can hold its lock for a moment longer than `unshare` lives. */
export async function removeIsolated(container: ContainerName): Promise<void> {
  await onDisk('remove a container from', container.home, async () => {
    await removeContainer(container)
    const lock = await waitForLock(lockPath(container), MINUTE)
    lock.close()
    await removeContainer(container)
  })
}
