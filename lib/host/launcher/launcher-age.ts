/** A reload or a self-update replaces only the daemon, so its launcher can be older. */
import { isAtLeast } from '../../core/base/parse.ts'
import type { LauncherView } from './types.ts'

/** The last version that changed the launcher in a way that is worth a restart. */
const wantedVersion = '0.34.0'

/** `unfit`: it would ignore parts of an order, and so may only keep the installed app running. */
export type LauncherAge = 'current' | 'older' | 'unfit'

export const oldLauncherWarning =
  'the running launcher is older than the daemon: update the package and restart ota-node'

export function launcherAge({ version, stopSettings }: LauncherView): LauncherAge {
  if (stopSettings !== true) return 'unfit'
  return version !== undefined && isAtLeast(version, wantedVersion) ? 'current' : 'older'
}
