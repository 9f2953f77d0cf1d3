/** Validates and drafts brakes, which let one key stop a rollout temporarily. */
import { alloc, equal, fromText } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../core/base/units.ts'
import type { Brake, EvidenceDraft } from '../../core/records/evidence/types.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import {
  brakesPerEpoch,
  withinQuota,
  type QuotaFacts
} from '../../core/evidence/roles/brake-store.ts'
import { findStoredRelease } from '../../core/trust/state/derive-state.ts'
import { isLifted, resumeNumber } from '../../core/trust/queries/release-permission.ts'
import type { EvidenceJournalEntry } from './journal.ts'
import { normalizeNote } from '../../core/base/user-text.ts'

const noteBytesMax = 96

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
  if (size > noteBytesMax) {
    throw new OtaError('USAGE', `--reason has ${size} bytes, at most ${noteBytesMax}`)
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
 * Rejects brakes that nodes would ignore: a key's second active brake on a release, or one beyond
 * its quota. Returns how many brakes the key has signed in the epoch.
 */
export function checkBrakeLimits(
  journal: readonly EvidenceJournalEntry[],
  { release, nowMs, ...facts }: QuotaFacts & { release: KnownRelease; nowMs: number }
): number {
  const { trustState } = facts
  const { epoch } = release.body
  // Nodes drop a brake together with its release.
  const brakes = journal.filter(
    (entry) =>
      entry.kind === 'brake' &&
      entry.epoch === epoch &&
      findStoredRelease(trustState, entry.release) !== null
  )
  const live = brakes.find(
    (entry) =>
      equal(entry.release, release.id) && entry.untilMs > nowMs && !isLifted(trustState, entry.id)
  )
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
  const next = { release: release.id, epoch }
  if (withinQuota([...brakes, next], facts).includes(next)) return brakes.length
  throw new OtaError(
    'CONTROL_OUT_OF_BOUNDS',
    `this key has braked ${brakesPerEpoch} times in epoch ${epoch} without a pause, an abort or a halt to confirm it, which is the maximum`,
    {
      hint: `use another brake key, or a quorum: ota-publish pause ${toShortZ32(release.id)}`,
      facts: { have: brakesPerEpoch, max: brakesPerEpoch }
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
