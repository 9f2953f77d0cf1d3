import type { Log } from '../../base/ports.ts'
import type { LaunchConfig } from './types.ts'
import { Launcher } from './launcher.ts'

/** Node flags for the daemon. A small young generation cuts resident memory from 130 to 90 MB. */
export const daemonFlags: readonly string[] = ['--enable-source-maps', '--max-semi-space-size=1']

/**
 * Runs a home's launcher until it is stopped; SIGTERM and SIGINT drain the app first. Returns 0, or
 * the daemon's exit code if a restart cannot help. Throws `LOCKED` if the home is in use.
 */
export async function runLauncher(config: LaunchConfig, log: Log): Promise<number> {
  const launcher = new Launcher(config, log)
  const stop = (): void => void launcher.stop()
  process.on('SIGTERM', stop)
  process.on('SIGINT', stop)
  try {
    await launcher.start()
    return await launcher.ended
  } finally {
    process.off('SIGTERM', stop)
    process.off('SIGINT', stop)
  }
}
