import { equal } from '../../base/bytes.ts'
import type { DecideInput } from './input.ts'
import type { ReleaseFacts } from './release-facts.ts'
import { heartbeatMs, missedHeartbeats } from '../stages/liveness.ts'

/**
 * The release that an empty node should obtain next. `permitted` is ordered oldest first.
 *
 * An imported release wins, unless peers may have a newer `preferred` one. After a failed download
 * the node tries the imported release, or else each newer one in turn: seeders and mirrors keep
 * only recent releases.
 */
export function chooseObtainable(
  { node, network, pool, nowMs }: DecideInput,
  preferred: ReleaseFacts,
  permitted: readonly ReleaseFacts[]
): ReleaseFacts {
  const { stored = [], failed = [] } = node.sources ?? {}
  const isStored = (facts: ReleaseFacts) => stored.some((id) => equal(id, facts.id))
  const failureOrder = (facts: ReleaseFacts) => failed.findIndex((id) => equal(id, facts.id))
  const newer = permitted.slice(permitted.indexOf(preferred) + 1)
  const imported = permitted.findLast(isStored)
  if (imported !== undefined) {
    const mayDownload = network.peers > 0 && failureOrder(preferred) < 0
    return mayDownload && !newer.includes(imported) ? preferred : imported
  }
  // A node that runs it can supply it.
  const isServed = [...pool.presence.values()].some(
    ({ running, state, heardMs }) =>
      state !== 'left' &&
      preferred.hex.startsWith(running) &&
      nowMs < heardMs + missedHeartbeats * heartbeatMs
  )
  if (isServed && network.peers > 0) return preferred
  return newer.reduceRight(
    (best, facts) => (failureOrder(facts) < failureOrder(best) ? facts : best),
    preferred
  )
}
