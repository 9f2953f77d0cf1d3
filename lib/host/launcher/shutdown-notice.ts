import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { isSystemError } from '../system/system-errors.ts'
import { runningNode } from './running-node.ts'
import type { LaunchConfig } from './types.ts'

/** With this variable, `ota-node daemon` only tells its peers that the node was shut down. */
export const noticeVariable = 'OTA_SHUTDOWN_NOTICE'
const timeoutMs = 15_000

/** Runs the packaged daemon to give that notice, and resolves when it has exited. */
export async function runShutdownNotice({ daemon, home, output }: LaunchConfig): Promise<void> {
  const [program = '', ...args] = daemon
  try {
    const child = spawn(program === process.execPath ? runningNode() : program, args, {
      cwd: home,
      env: { ...process.env, [noticeVariable]: '1' },
      stdio: ['ignore', 'ignore', output ?? 'inherit'],
      timeout: timeoutMs,
      killSignal: 'SIGKILL'
    })
    await once(child, 'exit')
  } catch (error) {
    if (!isSystemError(error)) throw error
  }
}
