/** A reload or a self-update replaces only the daemon, so its launcher can be older. */
import { isAtLeast } from '../../core/base/parse.ts'
import type { LauncherView } from './types.ts'

/** The last version that changed the launcher in a way that is worth a restart. */
const wantedVersion = '0.35.0'

/**
 * `fixed-addresses`: it cannot change the addresses that it serves.
 * `unfit`: it would ignore parts of an order, and so may only keep the installed app running.
 */
export type LauncherAge = 'current' | 'older' | 'fixed-addresses' | 'unfit'

export const oldLauncherWarning =
  'the running launcher is older than the daemon: update the package and restart ota-node'

export function launcherAge({ version, stopSettings }: LauncherView): LauncherAge {
  if (stopSettings !== true) return 'unfit'
  if (version === undefined) return 'fixed-addresses'
  return isAtLeast(version, wantedVersion) ? 'current' : 'older'
}
