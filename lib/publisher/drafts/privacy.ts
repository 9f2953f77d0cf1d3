import { equal } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import {
  externalReadersOf,
  isPrivate,
  privacyExtension,
  privacyTag
} from '../../core/records/authority/privacy.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import type { Card } from '../../core/records/signer-exchange.ts'
import { trustKeys } from '../../core/trust/state/quorum.ts'

/**
 * Makes a drafted trust private if it is asked to be or already is, and lists the reader keys on
 * `cards`. Those of removed signers are dropped.
 */
export function withPrivacy(trust: Trust, isWanted: boolean, cards: readonly Card[]): Trust {
  if (!isWanted && !isPrivate(trust)) return trust
  if (trust.membership === 'open') {
    throw new OtaError('USAGE', 'an open network cannot be private', {
      hint: 'nodes get their keys from an invite'
    })
  }
  const given = cards.flatMap(({ key, reader }) => (reader ? [{ signer: key, reader }] : []))
  const all = [...given, ...externalReadersOf(trust)]
  const readers = trustKeys(trust).flatMap(
    (key) => all.find(({ signer }) => equal(signer, key)) ?? []
  )
  const others = trust.ext.filter(({ tag }) => tag !== privacyTag)
  return { ...trust, ext: [...others, privacyExtension(readers)] }
}
