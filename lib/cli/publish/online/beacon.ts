import type { Bytes } from '../../../base/bytes.ts'
import { OtaError } from '../../../base/errors.ts'
import { sleep } from '../../../base/sleep.ts'
import { MINUTE } from '../../../base/units.ts'
import type { Kept } from '../../../crowd/acts/types.ts'
import { highestSeq, signBeacon } from '../../../publish/acts/sign.ts'
import type { Desk } from '../../../publish/desk.ts'
import type { SigningKey } from '../../../publish/papers/keyfile.ts'
import { decodeEvidence } from '../../../records/evidence/envelope.ts'
import type { Evidence } from '../../../records/evidence/evidence.ts'
import type { Believed } from '../../../trust/belief/believed.ts'
import { hasKey } from '../../../trust/belief/quorum.ts'

/** Nodes call a beacon stale after an hour: six are missed by then. */
export const beaconEveryMs = 10 * MINUTE
/** Each pause is drawn from so much of it either way, so that beacons do not march in step. */
const SPREAD = 0.1

/** What a beacon needs of the network. */
export interface BeaconPorts {
  readonly believed: () => Believed
  /** What this end holds of single keys, own beacons among it. */
  readonly kept: () => readonly Kept[]
  readonly say: (evidence: Evidence) => Promise<unknown>
  /** Told after each. */
  readonly told: (evidence: Evidence) => void
}

export interface BeaconOptions {
  readonly key: Pick<SigningKey, 'label' | 'key' | 'sign'>
  readonly everyMs: number
  readonly signal: AbortSignal
}

/**
 * Says every `everyMs`, a tenth more or less, what this home believes, until the signal comes.
 * Throws `BAD_KEY` as soon as a trust no longer lists the key: nobody listens to it then (S48).
 */
export async function runBeacon(
  desk: Desk,
  ports: BeaconPorts,
  { key, everyMs, signal }: BeaconOptions
): Promise<void> {
  while (!signal.aborted) {
    const believed = ports.believed()
    demandRole(believed, key)
    const heard = highestSeq(beaconsOf(ports.kept(), believed.network), key.key)
    const nowMs = desk.clock.wallMs()
    const evidence = await signBeacon(desk, believed, heard, { key, nowMs })
    await ports.say(evidence)
    ports.told(evidence)
    const share = 1 - SPREAD + 2 * SPREAD * desk.dice.next()
    await sleep(desk.clock, everyMs * share, signal)
  }
}

/** Throws `BAD_KEY` where the newest trust does not list the key as a beacon. */
export function demandRole(
  { trust }: Believed,
  { key, label }: { readonly key: Bytes; readonly label: string }
): void {
  if (trust !== null && hasKey(trust.body, 'beacon', key)) return
  const version = trust?.body.version ?? 0
  throw new OtaError('BAD_KEY', `trust ${version} does not list "${label}" as a beacon`, {
    hint: 'see: ota-publish trust show'
  })
}

function beaconsOf(kept: readonly Kept[], network: Bytes): readonly Evidence[] {
  // beside statements a pool keeps marks of its own, of one byte
  const wires = kept.map(({ wire }) => wire).filter((wire) => wire.byteLength > 1)
  const all = wires.map((wire) => decodeEvidence(wire, network))
  return all.filter(({ body }) => body.tag === 'beacon')
}
