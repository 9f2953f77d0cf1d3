/** Inspects and ends the processes of a real node, given its home. */
import { connect } from 'node:net'
import { join } from 'node:path'
import { isOtaError } from '../../../lib/core/base/errors.ts'
import type { NodeStatus } from '../../../lib/daemon/status/node-status.ts'
import { runningPid } from '../../../lib/host/launcher/process/pid-files.ts'
import type { LauncherView } from '../../../lib/host/launcher/types.ts'
import { onLines, sendLine, socketPath } from '../../../lib/host/launcher/unix-socket.ts'
import { signalGroup } from '../../../lib/host/system/deliver-signal.ts'
import { callDaemon } from '../../../lib/net/control/client.ts'

/** What `status --json` prints, at a fraction of its cost. Null while the daemon is down. */
export async function readStatus(home: string): Promise<NodeStatus | null> {
  try {
    const socket = join(home, 'run', 'ctl.sock')
    // Cast: the daemon comes from this build.
    return (await callDaemon(socket, { method: 'GET', path: '/status' })) as NodeStatus
  } catch (error) {
    if (isOtaError(error)) return null
    throw error
  }
}

/** Null while the launcher is down. */
export async function queryLauncher(home: string): Promise<LauncherView | null> {
  return await new Promise((resolve) => {
    const socket = connect(socketPath(join(home, 'run'), 'launcher.sock'))
    socket.on('error', () => resolve(null))
    socket.on('connect', () => sendLine(socket, { id: 1, do: 'list' }))
    onLines(socket, (value) => {
      socket.destroy()
      // Cast: the launcher comes from this build.
      resolve(value as unknown as LauncherView)
    })
  })
}

/** Kills the daemon and the apps, which have their own process groups and outlive a launcher. */
export function killProcesses(home: string): void {
  for (const name of ['daemon', 'a', 'b']) {
    const pid = runningPid(join(home, 'run', 'pids'), name)
    if (pid !== null) signalGroup(pid, 'SIGKILL')
  }
}
