/** Refuses a draft (a statement prepared for signing) that statements signed since have made wrong. */
import { compare, equal, toHex } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { escapeText, listFirst, pluralize } from '../../core/base/format-text.ts'
import { retirementOf, type Control } from '../../core/records/authority/control.ts'
import type { Release } from '../../core/records/authority/release.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import { resumeNumber } from '../../core/trust/queries/release-permission.ts'
import type { KnownChange } from '../../core/trust/state/known-statement.ts'
import { admittedReleases, compareOrder } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { channelChanges } from '../../core/trust/state/variable-changes.ts'
import { toShortZ32, toZ32 } from '../../core/trust/z32.ts'
import { signingSlots } from '../keys/signing-journal.ts'
import { lapsingChanges } from './kept-revocations.ts'
import { draftFromStatement, draftName, type Draft } from './request.ts'

const shownMax = 8

/** Why the draft would not do what it did when it was drafted, or null. */
export function whyOutdated(trustState: TrustState, { id, body }: Draft): string | null {
  // Committing a published statement again only adds signatures.
  if (trustState.held.get(toHex(id))?.settled === true) return null
  if (body.tag === 'release') return whyReleaseOutdated(trustState, body.release)
  if (body.tag === 'trust') return whyTrustOutdated(trustState, body.trust)
  if (body.tag === 'control') return whyControlOutdated(trustState, body.control)
  if (body.tag === 'variables') return whyChangeOutdated(trustState, { id, body: body.variables })
  return null
}

export function outdatedError(draft: Draft, reason: string): OtaError {
  return new OtaError('OUTDATED_DRAFT', `${draftName(draft)} is outdated: ${reason}`, {
    hint: 'nothing was published; this home is up to date now, so draft it again'
  })
}

/** For a draft made before any peer answered: anything that has arrived may have changed it. */
export function refuseNews(draft: Draft, before: TrustState, now: TrustState): void {
  const { length } = [...now.held.keys()].filter((id) => !before.held.has(id))
  if (length > 0)
    throw outdatedError(draft, `a peer has sent ${pluralize(length, 'statement')} since`)
}

function whyReleaseOutdated(trustState: TrustState, release: Release): string | null {
  const [newest] = admittedReleases(trustState, release.channel)
  if (newest === undefined || compareOrder(newest.body, release) <= 0) return null
  return `${release.channel} has the later release "${escapeText(newest.body.label)}"`
}

function whyTrustOutdated(trustState: TrustState, next: Trust): string | null {
  // A raised epoch is meant to end them.
  if (next.epoch !== trustState.trust?.body.epoch) return null
  const names = lapsingChanges(trustState, next).flatMap(({ body }) => namesOf(body))
  if (names.length === 0) return null
  return `it does not keep the changes of ${listFirst([...new Set(names)], shownMax)}, whose signers it removes`
}

function whyControlOutdated(trustState: TrustState, control: Control): string | null {
  const retirement = retirementOf(control)
  if (retirement !== null) {
    const [newest] = admittedReleases(trustState, retirement.channel)
    if (newest === undefined || compareOrder(newest.body, retirement) <= 0) return null
    return `${retirement.channel} has the later release "${escapeText(newest.body.label)}"`
  }
  const isVoid =
    control.action === 'widen' && control.resume < resumeNumber(trustState, control.release)
  return isVoid ? 'the rollout has been resumed since' : null
}

/** Simultaneous changes all count, so only a name that a later one overrides is lost. */
function whyChangeOutdated(
  trustState: TrustState,
  { id, body }: Pick<KnownChange, 'id' | 'body'>
): string | null {
  const later = channelChanges(trustState, body.channel).changes.filter(
    (other) =>
      (other.body.head.trustVersion - body.head.trustVersion ||
        other.body.seq - body.seq ||
        compare(other.id, id)) > 0
  )
  const overridden = new Set(later.flatMap((other) => namesOf(other.body)))
  const names = namesOf(body).filter((name) => overridden.has(name))
  return names.length === 0 ? null : `another change has set ${listFirst(names, shownMax)} since`
}

function namesOf({ edits }: KnownChange['body']): readonly string[] {
  return edits.map(({ name }) => name)
}

/** Throws `EQUIVOCATION` if another statement in force has the draft's number. */
export function refuseTakenNumber(trustState: TrustState, draft: Draft): void {
  // Committing a published statement again only adds signatures.
  if (trustState.held.get(toHex(draft.id))?.settled === true) return
  // The first slot is the statement's own number. Admission checks draw numbers.
  const [wanted] = signingSlots(draft.network, draft.body)
  if (wanted === undefined) return
  for (const { parsed, status } of trustState.held.values()) {
    const { id, statement } = parsed.known
    // A home cannot admit a statement from before its checkpoint, but older nodes have.
    const isInForce =
      status.tag === 'admitted' ||
      (status.tag === 'pending' && status.code === 'TRUST_GAP' && status.have >= status.need)
    if (parsed.tag !== draft.body.tag || !isInForce || equal(id, draft.id)) continue
    const [taken] = signingSlots(draft.network, draftFromStatement(statement).body)
    if (taken?.slot !== wanted.slot) continue
    const label = parsed.tag === 'release' ? ` "${escapeText(parsed.known.body.label)}"` : ''
    throw new OtaError('EQUIVOCATION', `${wanted.text} is taken by ${toShortZ32(id)}${label}`, {
      hint: 'nothing was published; propose and sign it again to use the next number',
      facts: { place: wanted.text, taken: toZ32(id) }
    })
  }
}
