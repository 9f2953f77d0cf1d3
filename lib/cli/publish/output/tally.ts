/** The `--json` output for a draft (a statement being signed): its id and its count of signatures. */
import type { Bytes } from '../../../core/base/bytes.ts'
import type { Draft } from '../../../publisher/drafts/request.ts'
import { weakestQuorum, type SignatureCount } from '../../../publisher/drafts/tally.ts'
import type { RequestProgress } from '../../../publisher/cosigning/open-request.ts'

/** A draft's id for `--json`, named after its kind. */
export function draftData({ body, id }: Draft): { readonly [Tag in Draft['body']['tag']]?: Bytes } {
  return { [body.tag]: id }
}

/** Signature counts for `--json`. */
export function tallyData(draft: Draft, count: SignatureCount) {
  const quorum = weakestQuorum(count)
  return {
    ...draftData(draft),
    have: quorum?.have ?? 0,
    need: quorum?.need ?? 0,
    signers: quorum?.signers.map(({ label }) => label) ?? []
  }
}

/** An open request for `--json`. */
export function requestData(draft: Draft, { count, needed }: RequestProgress) {
  const missing = [...new Set(needed.map(({ label }) => label))]
  return { ...tallyData(draft, count), id: draft.id, missing }
}
