/** Tells systemd when a node of `Type=notify` has started. */
import { setTimeout as sleep } from 'node:timers/promises'
import { isOtaError } from '../../core/base/errors.ts'
import type { Log } from '../../core/base/ports.ts'
import { MINUTE } from '../../core/base/units.ts'
import { callDaemon } from '../../net/control/client.ts'
import { socketPath } from '../../host/launcher/unix-socket.ts'
import { systemPath } from '../../host/sandbox/jail/system-mounts.ts'
import { runBounded } from '../../host/system/run-bounded.ts'
import { isServing, type NodeStatus } from '../status/node-status.ts'

const pollMs = 500
/** An app that cannot start must not block the boot, and its node must stay up to get a fix. */
const waitMs = MINUTE

/** Reports readiness once the installed app serves, if there is one, or else after a minute. */
export async function notifyWhenReady(home: string, socket: string, log: Log): Promise<void> {
  const untilMs = performance.now() + waitMs
  do await sleep(pollMs, undefined, { ref: false })
  while (performance.now() < untilMs && !(await isReady(home)))
  // Node cannot send to a Unix datagram socket.
  const env = { PATH: `${systemPath}:${process.env['PATH'] ?? ''}`, NOTIFY_SOCKET: socket }
  const bounds = { cwd: '/', env, timeMs: MINUTE }
  const { end, output } = await runBounded(['systemd-notify', '--ready'], bounds)
  if (end.exit !== 0) log('notify-failed', { text: `systemd-notify failed: ${output.trim()}` })
}

async function isReady(home: string): Promise<boolean> {
  const status = await queryStatus(home)
  // A service with its own unit may be ordered after this one.
  if (status?.machine?.service !== undefined) return true
  return status !== null && (status.running === null || isServing(status))
}

/** Null while no daemon answers. */
export async function queryStatus(home: string): Promise<NodeStatus | null> {
  const socket = socketPath(`${home}/run`, 'ctl.sock')
  try {
    return (await callDaemon(socket, { method: 'GET', path: '/status' })) as NodeStatus
  } catch (error) {
    // A daemon that stops during its answer resets the connection.
    if (isOtaError(error) || (error instanceof Error && 'code' in error)) return null
    throw error
  }
}
