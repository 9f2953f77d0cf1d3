/**
 * Signs the records that need only one key: brakes (temporary blocks of a rollout), attestations (results of
 * rebuilding a release) and beacons (periodic summaries from which nodes notice a missing update).
 */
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
import {
  nextSeq,
  appendEvidenceJournal,
  readEvidenceJournal,
  reserveBeaconSeq,
  type EvidenceJournalEntry
} from './journal.ts'
import { draftAttest, type BuildComparison } from './attest.ts'
import { draftBrake, checkBrakeLimits, type BrakeRequest } from './brake.ts'

interface SignOptions {
  readonly key: Pick<SigningKey, 'label' | 'key' | 'sign'>
  readonly nowMs: number
}

/** Throws like `checkBrakeLimits` and `checkBrakeTime`. */
export async function signBrake(
  publisher: PublisherContext,
  trustState: TrustState,
  {
    release,
    request,
    hasHaltVerdict = () => false
  }: {
    readonly release: KnownRelease
    readonly request: BrakeRequest
    readonly hasHaltVerdict?: (hex: string) => boolean
  },
  options: SignOptions
): Promise<Evidence> {
  const { network } = trustState
  const entry = { kind: 'brake', network, release, forMs: request.forMs } as const
  return await signJournalled(publisher, entry, options, (seq, journal) => {
    checkBrakeLimits(journal, { trustState, hasHaltVerdict, release, nowMs: options.nowMs })
    return draftBrake(trustState, release, { request, seq })
  })
}

/** Signs an attestation, matching or not, with the key's next sequence number. */
export async function signAttest(
  publisher: PublisherContext,
  network: Bytes,
  { release, compared }: { readonly release: KnownRelease; readonly compared: BuildComparison },
  options: SignOptions
): Promise<Evidence> {
  const entry = { kind: 'attest', network, release, forMs: 0 } as const
  return await signJournalled(publisher, entry, options, (seq) =>
    draftAttest(release, compared, seq)
  )
}

/** Writes the journal before signing, so that sequence numbers and limits survive restarts. */
async function signJournalled(
  publisher: PublisherContext,
  entry: Pick<EvidenceJournalEntry, 'kind' | 'network'> & { release: KnownRelease; forMs: number },
  { key, nowMs }: SignOptions,
  draft: (seq: number, journal: readonly EvidenceJournalEntry[]) => EvidenceDraft
): Promise<Evidence> {
  const { kind, network, release, forMs } = entry
  const journal = await readEvidenceJournal(publisher, key.label)
  const seq = nextSeq(journal, entry)
  const unsigned = encodeEvidence(network, key.key, inSeconds(nowMs), draft(seq, journal))
  const subject = { release: release.id, epoch: release.body.epoch, id: evidenceId(unsigned) }
  const times = { fromMs: nowMs, untilMs: nowMs + forMs }
  await appendEvidenceJournal(publisher, key.label, { kind, network, seq, ...subject, ...times })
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
