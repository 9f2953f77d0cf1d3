/** Says what a request is and whom it waits for, and finds the request that a signer names. */
import { escapeText } from '../../core/base/format-text.ts'
import { retirementOf } from '../../core/records/authority/control.ts'
import { findStoredRelease } from '../../core/trust/state/derive-state.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toShortZ32, toZ32 } from '../../core/trust/z32.ts'
import type { Draft } from '../drafts/request.ts'
import { awaitedSigners, someOf, weakestQuorum } from '../drafts/tally.ts'
import type { RequestProgress } from './open-request.ts'

const idLengthMin = 8

interface RequestSubject {
  readonly kind: string
  /** Safe for a terminal. */
  readonly text: string
  /** What else a signer may call it. Its author chooses these. */
  readonly labels: readonly string[]
}

const subject = (kind: string, rest: string, ...labels: string[]): RequestSubject => {
  return { kind, text: `${kind} ${escapeText(rest)}`, labels }
}

export function subjectOf(trustState: TrustState, { id, body }: Draft): RequestSubject {
  if (body.tag === 'trust') return subject('trust', String(body.trust.version))
  if (body.tag === 'revoke') return subject('revoke', `of invite ${toShortZ32(body.revoke.invite)}`)
  if (body.tag === 'era')
    return subject('era', `${body.era.action} ${body.era.name}`, body.era.name)
  if (body.tag === 'variables') {
    const { channel, edits } = body.variables
    return subject('variables', `of ${channel}`, 'env', ...edits.map(({ name }) => name))
  }
  if (body.tag === 'release') {
    const { label, channel } = body.release
    return subject(
      'release',
      `${label || toShortZ32(id)} on ${channel}`,
      label,
      `${channel}/${label}`
    )
  }
  const retired = retirementOf(body.control)?.channel
  if (retired !== undefined) return subject('retire', retired, retired)
  const { action, release } = body.control
  const known = findStoredRelease(trustState, release)?.body
  if (known === undefined) return subject(action, `of ${toShortZ32(release)}`)
  const { label, channel } = known
  return subject(
    action,
    `of ${label || toShortZ32(release)} on ${channel}`,
    label,
    `${channel}/${label}`
  )
}

export function isIdOf(name: string, { id }: Pick<Draft, 'id'>): boolean {
  return name.length >= idLengthMin && toZ32(id).startsWith(name)
}

export function isLabelOf(name: string, trustState: TrustState, draft: Draft): boolean {
  const { kind, labels } = subjectOf(trustState, draft)
  return name !== '' && [kind, ...labels].includes(name)
}

/** For example, `1 of 3 signatures (ana)`. */
export function describeCount({ count }: RequestProgress, noun = ' signatures'): string {
  const { have = 0, need = 0, signers = [] } = weakestQuorum(count) ?? {}
  const labels = signers.map(({ label }) => escapeText(label)).join(', ')
  return `${have} of ${need}${noun}${labels === '' ? '' : ` (${labels})`}`
}

/**
 * For example, `2 of ben, cy, di`. Empty once the request is complete. `renewals` are the releases in use
 * that need more signatures under a requested trust.
 */
export function describeAwaited({ count, renewals }: RequestProgress): string {
  const signers = awaitedSigners(count)
  const renewing = renewals
    .map(({ need, have, missing }) => someOf(need - have, missing))
    .filter((text) => text !== signers)
    .map((text) => `${text} for a release in use`)
  return [...new Set([signers, ...renewing])].filter((text) => text !== '').join(', and ')
}
