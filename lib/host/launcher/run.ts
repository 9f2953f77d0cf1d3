import type { Log } from '../../core/base/ports.ts'
import type { LaunchConfig, OutputListener } from './types.ts'
import { Launcher } from './launcher.ts'

/**
 * Node flags for the daemon. A small young generation cuts resident memory from 130 to 90 MB, and
 * its collections are too short to be worth waking other threads.
 */
export const daemonFlags: readonly string[] = ['--max-semi-space-size=1', '--single-threaded-gc']

/**
 * Runs a home's launcher until it is stopped; SIGTERM and SIGINT drain the app first, and SIGUSR2
 * replaces the daemon. Returns 0, or the daemon's exit code if a restart cannot help. Throws
 * `LOCKED` if the home is in use.
 */
export async function runLauncher(
  config: LaunchConfig,
  log: Log,
  onOutput?: OutputListener
): Promise<number> {
  const launcher = new Launcher(config, log, onOutput)
  const stop = (): void => void launcher.stop()
  const reload = (): void => launcher.restartDaemon()
  process.on('SIGUSR2', reload)
  process.on('SIGTERM', stop)
  process.on('SIGINT', stop)
  try {
    await launcher.start()
    return await launcher.ended
  } finally {
    process.off('SIGUSR2', reload)
    process.off('SIGTERM', stop)
    process.off('SIGINT', stop)
  }
}
