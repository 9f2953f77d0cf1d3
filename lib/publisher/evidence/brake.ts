/** Validates and drafts brakes, which let one key stop a rollout temporarily. */
import { alloc, equal, fromText, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../core/base/units.ts'
import type { Brake, EvidenceDraft } from '../../core/records/evidence/types.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import { resumeNumber } from '../../core/trust/queries/release-permission.ts'
import type { EvidenceJournalEntry } from './journal.ts'
import { normalizeNote } from '../../core/base/user-text.ts'

const NOTE_BYTES_MAX = 96
/** Maximum brakes per key and epoch. */
const PER_EPOCH = 3

export interface BrakeRequest {
  readonly reason: Brake['reason']
  readonly note: string
  /** 1 min to 24 h. */
  readonly forMs: number
}

const REASONS = ['security', 'data-loss', 'outage', 'other'] as const

/**
 * Parses an optional `security:`, `data-loss:` or `outage:` prefix (default `other`). Throws
 * `USAGE` if the note is empty or over 96 bytes.
 */
export function parseReason(text: string): Pick<BrakeRequest, 'reason' | 'note'> {
  const prefix = REASONS.find((reason) => text.startsWith(`${reason}:`))
  const note = normalizeNote(prefix === undefined ? text : text.slice(prefix.length + 1)).trim()
  const size = fromText(note).byteLength
  if (size === 0) throw new OtaError('USAGE', '--reason is empty')
  if (size > NOTE_BYTES_MAX) {
    throw new OtaError('USAGE', `--reason has ${size} bytes, at most ${NOTE_BYTES_MAX}`)
  }
  return { reason: prefix ?? 'other', note }
}

/** Throws `USAGE` for a duration that nodes would not honour. */
export function checkBrakeTime(forMs: number): void {
  if (forMs >= MINUTE && forMs <= DAY) return
  throw new OtaError('USAGE', `a brake lasts 1m to 24h, not ${forMs / SECOND} s`, {
    hint: 'a longer stop needs a quorum: ota-publish pause RELEASE'
  })
}

/**
 * Rejects brakes that nodes would ignore: a key's second active brake on a release, or its fourth
 * in the epoch.
 */
export function checkBrakeLimits(
  journal: readonly EvidenceJournalEntry[],
  { network, release, nowMs }: { network: Bytes; release: KnownRelease; nowMs: number }
): void {
  const brakes = journal.filter((entry) => entry.kind === 'brake' && equal(entry.network, network))
  const live = brakes.find((entry) => equal(entry.release, release.id) && entry.untilMs > nowMs)
  if (live !== undefined) {
    const minutesLeft = Math.ceil((live.untilMs - nowMs) / MINUTE)
    const remaining =
      minutesLeft > 90 ? `${Math.round((live.untilMs - nowMs) / HOUR)} h` : `${minutesLeft} min`
    throw new OtaError(
      'CONTROL_OUT_OF_BOUNDS',
      `this key already has a brake on release ${toShortZ32(release.id)}, for ${remaining} more`,
      {
        hint: `only one brake at a time; a longer stop needs a quorum: ota-publish pause ${toShortZ32(release.id)}`
      }
    )
  }
  const { epoch } = release.body
  const used = brakes.filter((entry) => entry.epoch === epoch).length
  if (used < PER_EPOCH) return
  throw new OtaError(
    'CONTROL_OUT_OF_BOUNDS',
    `this key has braked ${used} times in epoch ${epoch}, the maximum for one key`,
    {
      hint: `use another brake key, or a quorum: ota-publish pause ${toShortZ32(release.id)}`,
      facts: { have: used, max: PER_EPOCH }
    }
  )
}

/** Drafts a brake under the current resume number. Its duration starts when a node receives it. */
export function draftBrake(
  trustState: TrustState,
  release: KnownRelease,
  { request, seq }: { readonly request: BrakeRequest; readonly seq: number }
): EvidenceDraft {
  checkBrakeTime(request.forMs)
  const { reason, note } = request
  return {
    subject: release.id.subarray(0, 16),
    stage: 0,
    interval: resumeNumber(trustState, release.id),
    seq,
    ttlS: Math.floor(request.forMs / SECOND),
    body: { tag: 'brake', brake: { reason, severity: 0, evidence: alloc(32), note } }
  }
}
