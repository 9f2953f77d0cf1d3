import { alloc, type Bytes } from '../../../lib/core/base/bytes.ts'
import { HOUR } from '../../../lib/core/base/units.ts'
import type {
  Beacon,
  Brake,
  Evidence,
  EvidenceDraft
} from '../../../lib/core/records/evidence/types.ts'
import type { TrustState } from '../../../lib/core/trust/state/trust-state.ts'
import { emptyTrustState } from '../../../lib/core/trust/state/derive-state.ts'
import { admit } from '../../../lib/core/trust/intake/admit.ts'
import { signEvidence } from '../../../lib/core/trust/sign.ts'
import { authorityDigest } from '../../../lib/core/trust/queries/state-digest.ts'
import type { Statement } from '../../../lib/core/records/authority/statement.ts'
import { idOf, person, testNowMs, type TestNetwork } from './statements.ts'

/** Builders for brakes, attestations and beacons. */

/** The trust state after admitting the statements in order. */
export function trustStateWith(
  network: TestNetwork,
  ...statements: readonly Statement[]
): TrustState {
  return [network.first, ...statements].reduce(applyStatement, emptyTrustState(network.id))
}

/** Admits the statements in order, and throws if one of them changes nothing. */
export function admitAll(start: TrustState, statements: readonly Statement[]): TrustState {
  return statements.reduce((trustState, statement) => {
    const verdict = admit(trustState, statement, testNowMs)
    if ('trustState' in verdict && verdict.trustState) return verdict.trustState
    throw new Error(`not admitted: ${JSON.stringify(verdict)}`)
  }, start)
}

export function applyStatement(trustState: TrustState, statement: Statement): TrustState {
  const verdict = admit(trustState, statement, testNowMs)
  return ('trustState' in verdict ? verdict.trustState : null) ?? trustState
}

interface RecordSpec {
  readonly network: Bytes
  /** Signer number. */
  readonly by: number
  readonly seq?: number
  /** Unix ms; a whole second. */
  readonly atMs?: number
  readonly ttlMs?: number
}

interface ReleaseRecordSpec extends RecordSpec {
  readonly release: Bytes
}

export function brake(
  spec: ReleaseRecordSpec & Partial<Brake> & { readonly resume?: number }
): Evidence {
  const { reason = 'outage', severity = 0, note = 'stop' } = spec
  const body = { tag: 'brake' as const, brake: { reason, severity, evidence: alloc(32), note } }
  return sign(spec, {
    subject: spec.release.slice(0, 16),
    stage: 0,
    interval: spec.resume ?? 0,
    body
  })
}

export interface AttestSpec extends ReleaseRecordSpec {
  readonly treeDigest: Bytes
  readonly index?: number
  /** Number of the recipe, so that two statements differ. */
  readonly recipe?: number
}

export function attest(spec: AttestSpec): Evidence {
  const attested = {
    treeDigest: spec.treeDigest,
    recipe: spec.recipe === undefined ? alloc(32) : idOf(spec.recipe),
    environment: alloc(32)
  }
  const body = { tag: 'attest' as const, attest: attested }
  return sign(spec, {
    subject: spec.release.slice(0, 16),
    stage: spec.index ?? 0,
    interval: 0,
    body
  })
}

/** A beacon that announces the given trust state, with optional overrides. */
export function beacon(
  spec: RecordSpec & Partial<Beacon> & { readonly trustState: TrustState }
): Evidence {
  const { trust } = spec.trustState
  const fields = {
    trustVersion: spec.trustVersion ?? trust?.body.version ?? 1,
    trustId: spec.trustId ?? trust?.id ?? spec.network,
    digest: spec.digest ?? authorityDigest(spec.trustState)
  }
  const body = { tag: 'beacon' as const, beacon: fields }
  return sign(spec, { subject: alloc(16), stage: 0, interval: 0, body })
}

function sign(spec: RecordSpec, draft: Omit<EvidenceDraft, 'seq' | 'ttlS'>): Evidence {
  const { network, by, seq = 1, atMs = testNowMs + HOUR, ttlMs = 0 } = spec
  const ttlS = ttlMs / 1_000
  return signEvidence(network, person(by), { ...draft, seq, ttlS }, Math.floor(atMs / 1_000))
}

/** Returns the encoded record with a corrupted signature. */
export function forged(evidence: Evidence): Bytes {
  const wire = Uint8Array.from(evidence.wire)
  wire[wire.byteLength - 1] = (wire.at(-1) ?? 0) ^ 1
  return wire
}
