import type { Clock, Log, Random } from '../../core/base/ports.ts'
import type { SetRef } from '../../core/records/frames/set-ref.ts'
import { createAuthoritySource } from './authority-source.ts'
import { scaleInterval, type GossipContext } from './context.ts'
import type { GossipDeps, GossipOptions } from './options.ts'
import { BeaconDigestTracker } from './search/beacon-digests.ts'
import { createTrafficCounters } from './traffic-counters.ts'

interface ContextHooks extends Pick<GossipContext, 'searching' | 'changed'> {
  /** Evidence was accepted. A beacon can reveal statements that this node lacks. */
  readonly accepted: (ref: SetRef | null, revealsStatements: boolean) => void
}

export function createGossipContext(
  runtime: { readonly clock: Clock; readonly random: Random; readonly log: Log },
  { pool, options, ...deps }: GossipDeps & { readonly options: GossipOptions },
  hooks: ContextHooks
): GossipContext {
  const { network, settleMs } = options
  const authority = createAuthoritySource(deps.authority)
  const beaconDigests = new BeaconDigestTracker(network, authority)
  return {
    ...runtime,
    ...hooks,
    authority,
    pool,
    network,
    traffic: createTrafficCounters(),
    scaled: (ms) => scaleInterval(ms, settleMs?.()),
    catchingUp: () => authority.heads().trustVersion === 0,
    accepted: (item, ref) => hooks.accepted(ref, beaconDigests.isNew(item, ref))
  }
}
