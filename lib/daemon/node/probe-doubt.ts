import { probeFault, type PartFault } from '../../core/records/node-faults.ts'
import type { Health } from '../../core/rollout/state/input.ts'

/**
 * While another instance answers the probes, their success says nothing about the release, so the node
 * reports none. Exits and the failures of other probes are still the app's own.
 */
export function withProbeDoubt(health: Health | null, parts?: readonly PartFault[]): Health | null {
  if (probeFault(parts) === undefined) return health
  const known = { loopedMs: null, isBad: false, ...health, isUnprobed: true }
  return known.isBad || known.loopedMs !== null ? known : { ...known, isUndecided: true }
}
