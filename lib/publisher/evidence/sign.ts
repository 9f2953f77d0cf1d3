/** Signs brakes, attestations and beacons. */
import { equal, alloc, type Bytes } from '../../core/base/bytes.ts'
import { SECOND, DAY } from '../../core/base/units.ts'
import {
  encodeEvidence,
  sealEvidence,
  type UnsignedEvidence
} from '../../core/records/evidence/envelope.ts'
import type { Evidence, EvidenceDraft } from '../../core/records/evidence/types.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { evidenceId } from '../../core/trust/ids.ts'
import { authorityDigest } from '../../core/trust/queries/state-digest.ts'
import type { PublisherContext } from '../context.ts'
import type { SigningKey } from '../keys/key-store.ts'
import { currentTrust } from '../drafts/control.ts'
import { nextSeq, appendEvidenceJournal, readEvidenceJournal, reserveBeaconSeq } from './journal.ts'
import { draftAttest, type BuildComparison } from './attest.ts'
import { draftBrake, checkBrakeLimits, type BrakeRequest } from './brake.ts'

interface SignOptions {
  readonly key: Pick<SigningKey, 'label' | 'key' | 'sign'>
  readonly nowMs: number
}

/**
 * Journals the brake before signing it, so sequence numbers and limits survive restarts. Throws
 * like `checkBrakeLimits` and `checkBrakeTime`.
 */
export async function signBrake(
  publisher: PublisherContext,
  trustState: TrustState,
  subject: { readonly release: KnownRelease; readonly request: BrakeRequest },
  { key, nowMs }: SignOptions
): Promise<Evidence> {
  const { network } = trustState
  const { release, request } = subject
  const journal = await readEvidenceJournal(publisher, key.label)
  checkBrakeLimits(journal, { network, release, nowMs })
  const seq = nextSeq(journal, { kind: 'brake', network })
  const draft = draftBrake(trustState, release, { request, seq })
  const unsigned = encodeEvidence(network, key.key, inSeconds(nowMs), draft)
  await appendEvidenceJournal(publisher, key.label, {
    kind: 'brake',
    network,
    release: release.id,
    epoch: release.body.epoch,
    seq,
    fromMs: nowMs,
    untilMs: nowMs + request.forMs,
    id: evidenceId(unsigned)
  })
  return await seal(unsigned, key)
}

/** Signs an attestation, matching or not, with the key's next sequence number. */
export async function signAttest(
  publisher: PublisherContext,
  network: Bytes,
  subject: { readonly release: KnownRelease; readonly compared: BuildComparison },
  { key, nowMs }: SignOptions
): Promise<Evidence> {
  const { release, compared } = subject
  const journal = await readEvidenceJournal(publisher, key.label)
  const seq = nextSeq(journal, { kind: 'attest', network })
  const draft = draftAttest(release, compared, seq)
  const unsigned = encodeEvidence(network, key.key, inSeconds(nowMs), draft)
  const id = evidenceId(unsigned)
  const { epoch } = release.body
  const times = { fromMs: nowMs, untilMs: nowMs }
  const entry = { kind: 'attest', network, release: release.id, epoch, seq, ...times, id } as const
  await appendEvidenceJournal(publisher, key.label, entry)
  return await seal(unsigned, key)
}

/** Signs the current trust state. `seenSeq` is the key's highest number known to peers. */
export async function signBeacon(
  publisher: PublisherContext,
  trustState: TrustState,
  seenSeq: number,
  { key, nowMs }: SignOptions
): Promise<Evidence> {
  const { network } = trustState
  const seq = await reserveBeaconSeq(publisher, key.label, { network, seenSeq })
  const draft = draftBeacon(trustState, seq)
  return await seal(encodeEvidence(network, key.key, inSeconds(nowMs), draft), key)
}

/** Returns the highest sequence number among the beacons of `key`, or 0. */
export function highestSeq(beacons: readonly Evidence[], key: Bytes): number {
  const own = beacons.filter(({ body, signer }) => body.tag === 'beacon' && equal(signer, key))
  return Math.max(0, ...own.map(({ seq }) => seq))
}

async function seal(
  unsigned: UnsignedEvidence,
  { sign }: Pick<SigningKey, 'sign'>
): Promise<Evidence> {
  return sealEvidence(unsigned, await sign(unsigned.canonical))
}

function inSeconds(ms: number): number {
  return Math.floor(ms / SECOND)
}

/**
 * Drafts a beacon with the current trust version, trust id and authority digest. A beacon can only
 * delay nodes. Throws `TRUST_GAP` if there is no trust.
 */
function draftBeacon(trustState: TrustState, seq: number): EvidenceDraft {
  const { body, id } = currentTrust(trustState)
  const digest = authorityDigest(trustState)
  return {
    subject: alloc(16),
    stage: 0,
    interval: 0,
    seq,
    ttlS: DAY / SECOND,
    body: { tag: 'beacon', beacon: { trustVersion: body.version, trustId: id, digest } }
  }
}
