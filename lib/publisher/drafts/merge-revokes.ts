/** Drafts the statements that replace many revokes of one enrol key. */
import { equal, type Bytes } from '../../core/base/bytes.ts'
import {
  inServiceExtension,
  type NamedOutcomes
} from '../../core/records/authority/release-extensions.ts'
import type { Revoke } from '../../core/records/authority/revoke.ts'
import { revokedClaimsOf } from '../../core/records/authority/revoked-claims.ts'
import {
  entriesOf,
  isMerged,
  mergedEntriesMax,
  mergedExtensions
} from '../../core/trust/merged-revokes.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { currentTrust, statementHead } from './control.ts'
import { createDraft, type Draft } from './request.ts'

/** Older nodes cannot read a merged revoke, so a network does without one for as long as is cheap. */
const firstMergeAt = 300
const mergeEvery = 32

export interface MergeOptions {
  readonly nowMs: number
  readonly inService?: NamedOutcomes
  /** Revokes that the key is about to sign. */
  readonly planned?: readonly Draft[]
}

/** Empty unless the key has signed enough single revokes. */
export function draftMergedRevokes(
  trustState: TrustState,
  signer: Bytes,
  { nowMs, inService, planned = [] }: MergeOptions
): readonly Draft[] {
  const own = trustState.revokes.filter(({ signers }) => signers.every((key) => equal(key, signer)))
  const bodies = [
    ...own.map(({ body }) => body),
    ...planned.flatMap(({ body }) => (body.tag === 'revoke' ? [body.revoke] : []))
  ].filter((body) => revokedClaimsOf(body).length === 0)
  const due = trustState.revokes.some(({ body }) => isMerged(body)) ? mergeEvery : firstMergeAt
  if (bodies.filter((body) => !isMerged(body)).length < due) return []
  const head = statementHead(currentTrust(trustState), nowMs)
  return pack(bodies)
    .filter(({ count, first }) => count > 1 || !isMerged(first))
    .map(({ first: { invite, slots }, entries }) => {
      const ext = [...inServiceExtension(inService), ...mergedExtensions(entries)]
      return createDraft(trustState.network, {
        tag: 'revoke',
        revoke: { head, invite, slots, ext }
      })
    })
}

interface Group {
  readonly first: Revoke
  count: number
  readonly entries: Bytes[]
}

/** A revoke is dropped only if one statement repeats all of it, so none is divided. */
function pack(bodies: readonly Revoke[]): readonly Group[] {
  const groups: Group[] = []
  const sources = bodies.map((body) => ({ body, entries: entriesOf(body) }))
  for (const { body, entries } of sources.toSorted((a, b) => b.entries.length - a.entries.length)) {
    const group = groups.find((one) => one.entries.length + entries.length <= mergedEntriesMax)
    if (group === undefined) groups.push({ first: body, count: 1, entries: [...entries] })
    else {
      group.count++
      group.entries.push(...entries)
    }
  }
  return groups
}
