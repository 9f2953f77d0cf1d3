import { unreachable } from '../../../core/base/assert.ts'
import { equal, type Bytes } from '../../../core/base/bytes.ts'
import { HOUR, SECOND } from '../../../core/base/units.ts'
import type { PersistedRecord } from '../../../core/evidence/roles/types.ts'
import { signerLabels } from '../../../publisher/drafts/control.ts'
import { decodeEvidence } from '../../../core/records/evidence/envelope.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { evidenceId } from '../../../core/trust/ids.ts'
import { toShortZ32 } from '../../../core/trust/z32.ts'
import { isLifted } from '../../../core/trust/queries/release-permission.ts'
import type { OutputValue } from '../../shared/output.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { formatDuration } from '../../../core/base/quantities.ts'
import type { KnownRelease } from '../../../core/trust/state/known-statement.ts'
import { storedReleases } from '../../../core/trust/state/derive-state.ts'

/** Single-key evidence as displayed by `log` and `show`. */
export interface EvidenceView {
  readonly id: Bytes
  readonly type: 'brake' | 'attest' | 'beacon' | 'endorse'
  readonly key: Bytes
  /** The signer's label in the newest trust that lists the key. */
  readonly label: string
  /** The signer's timestamp, in Unix milliseconds. */
  readonly issued: number
  /**
   * Status: `live`, `over` or `lifted` for a brake, `equal` or `DISPUTE` for an attestation,
   * `newest` for a beacon.
   */
  readonly standing: string
  /** Escaped description. */
  readonly text: string
  readonly facts: { readonly [name: string]: OutputValue }
}

export function evidenceViews(
  trustState: TrustState,
  stored: readonly PersistedRecord[],
  nowMs: number
): readonly EvidenceView[] {
  // Skip the pool's one-byte markers.
  return stored
    .filter(({ wire }) => wire.byteLength > 1)
    .flatMap((record) => toView(trustState, record, nowMs) ?? [])
}

function toView(
  trustState: TrustState,
  { wire, receivedMs }: PersistedRecord,
  nowMs: number
): EvidenceView | null {
  const evidence = decodeEvidence(wire, trustState.network)
  const { body, signer, tsS, subject } = evidence
  const common = {
    id: evidenceId(evidence),
    key: signer,
    label: signerLabels(trustState, [signer])[0] ?? toShortZ32(signer),
    issued: tsS * SECOND
  }
  const isSubject = ({ id }: KnownRelease) => equal(id.subarray(0, subject.byteLength), subject)
  const release = storedReleases(trustState).find(isSubject) ?? null
  const releaseId = release?.id ?? null
  const releaseText = release === null ? 'an unknown release' : `release ${toShortZ32(release.id)}`
  switch (body.tag) {
    case 'brake': {
      const { reason, note } = body.brake
      const lastsMs = Math.min(evidence.ttlS === 0 ? 24 * HOUR : evidence.ttlS * SECOND, 24 * HOUR)
      const untilMs = receivedMs + lastsMs
      const isOver = nowMs >= untilMs
      const standing = isLifted(trustState, common.id) ? 'lifted' : isOver ? 'over' : 'live'
      const remaining = standing === 'live' ? `, ${formatDuration(untilMs - nowMs)} left` : ''
      const text = `${releaseText}  ${reason}: "${escapeText(note)}"${remaining}`
      const facts = { release: releaseId, reason, note, received: receivedMs, until: untilMs }
      return { ...common, type: 'brake', standing, text, facts }
    }
    case 'attest': {
      const { treeDigest } = body.attest
      const { stage } = evidence
      const artifact = release?.body.artifacts[stage]
      const isEqual = artifact !== undefined && equal(artifact.treeDigest, treeDigest)
      const standing = isLifted(trustState, common.id) ? 'lifted' : isEqual ? 'equal' : 'DISPUTE'
      const platform = artifact === undefined ? `artifact ${stage}` : escapeText(artifact.platform)
      const text = `${releaseText} for ${platform}  built ${toShortZ32(treeDigest)}`
      const facts = { release: releaseId, artifact: stage, treeDigest }
      return { ...common, type: 'attest', standing, text, facts }
    }
    case 'beacon': {
      const { trustVersion, trustId, digest } = body.beacon
      const text = `trust ${trustVersion}  digest ${toShortZ32(digest)}  number ${evidence.seq}`
      const facts = { trustVersion, trustId, digest, seq: evidence.seq }
      return { ...common, type: 'beacon', standing: 'newest', text, facts }
    }
    case 'endorse': {
      const { given } = body.endorse
      const untilMs = evidence.ttlS === 0 ? null : (tsS + evidence.ttlS) * SECOND
      const isOver = untilMs !== null && nowMs >= untilMs
      const standing = given ? (isOver ? 'over' : 'given') : 'taken back'
      const remaining =
        untilMs === null || isOver ? '' : `, for ${formatDuration(untilMs - nowMs)} more`
      const facts = { release: releaseId, given, until: untilMs }
      return { ...common, type: 'endorse', standing, text: `${releaseText}${remaining}`, facts }
    }
    case 'enrol':
    case 'outcome':
    case 'census':
    case 'verdict':
    case 'presence':
    case 'trial':
    case 'vote':
      // Publishers do not store node evidence.
      return null
    default:
      return unreachable(body)
  }
}
