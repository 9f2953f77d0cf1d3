/** Publishes beacons: periodic signed summaries, from which a node can tell that it is missing an update. */
import type { Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { sleep } from '../../core/base/sleep.ts'
import { MINUTE } from '../../core/base/units.ts'
import type { PersistedRecord } from '../../core/evidence/roles/types.ts'
import { highestSeq, signBeacon } from '../evidence/sign.ts'
import type { PublisherContext } from '../context.ts'
import type { SigningKey } from '../keys/key-store.ts'
import { decodeEvidence } from '../../core/records/evidence/envelope.ts'
import type { Evidence } from '../../core/records/evidence/types.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { hasKey } from '../../core/trust/state/quorum.ts'

/** Nodes consider a beacon stale after an hour, or six missed intervals. */
export const beaconEveryMs = 10 * MINUTE
/** Random variation of the interval, so beacons do not synchronise. */
const JITTER = 0.1

export interface BeaconDeps {
  readonly trustState: () => TrustState
  /** Stored evidence, including this key's beacons. */
  readonly storedEvidence: () => readonly PersistedRecord[]
  readonly publish: (evidence: Evidence) => Promise<unknown>
  readonly onPublished: (evidence: Evidence) => void
}

export interface BeaconOptions {
  readonly key: Pick<SigningKey, 'label' | 'key' | 'sign'>
  readonly everyMs: number
  readonly signal: AbortSignal
}

/**
 * Publishes the trust state periodically until aborted. Throws `BAD_KEY` once the trust stops
 * listing the key.
 */
export async function runBeacon(
  publisher: PublisherContext,
  deps: BeaconDeps,
  { key, everyMs, signal }: BeaconOptions
): Promise<void> {
  while (!signal.aborted) {
    const trustState = deps.trustState()
    requireBeaconRole(trustState, key)
    const seenSeq = highestSeq(beaconsOf(deps.storedEvidence(), trustState.network), key.key)
    const nowMs = publisher.clock.wallMs()
    const evidence = await signBeacon(publisher, trustState, seenSeq, { key, nowMs })
    await deps.publish(evidence)
    deps.onPublished(evidence)
    const share = 1 - JITTER + 2 * JITTER * publisher.random.next()
    await sleep(publisher.clock, everyMs * share, signal)
  }
}

/** Throws `BAD_KEY` if the current trust does not list the key as a beacon. */
export function requireBeaconRole(
  { trust }: TrustState,
  { key, label }: { readonly key: Bytes; readonly label: string }
): void {
  if (trust !== null && hasKey(trust.body, 'beacon', key)) return
  const version = trust?.body.version ?? 0
  throw new OtaError('BAD_KEY', `trust ${version} does not list "${label}" as a beacon`, {
    hint: 'see: ota-publish trust show'
  })
}

function beaconsOf(stored: readonly PersistedRecord[], network: Bytes): readonly Evidence[] {
  // Skip the pool's one-byte markers.
  const wires = stored.map(({ wire }) => wire).filter((wire) => wire.byteLength > 1)
  const all = wires.map((wire) => decodeEvidence(wire, network))
  return all.filter(({ body }) => body.tag === 'beacon')
}
