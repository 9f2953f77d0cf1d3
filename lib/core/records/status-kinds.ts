/**
 * Encodes the machine-readable kinds in a node's status: of its reason (why it waits or has failed) and of
 * its finding (a symptom in a new version). If a sender omits them, they are derived from its texts.
 */

import { struct, type Infer } from './codec/codec.ts'
import { opt } from './codec/collections.ts'
import { text } from './codec/primitives.ts'
import type { NodeFaults } from './node-faults.ts'
import { readReleasedFinding, readReleasedReason } from './released-sentences.ts'
import { findingKinds, reasonAudiences, reasonKinds, type StatusReason } from './status-reason.ts'

/** Words instead of numbers, so that a later version can add some. */
const word = text(24)
export const sentKinds = struct({
  reason: opt(struct({ kind: word, audience: word, findingKind: opt(word) })),
  findingKind: opt(word)
})

type SentKinds = Infer<typeof sentKinds>

interface Explained {
  readonly reason: StatusReason | null
  readonly faults?: NodeFaults | undefined
}

/** Undefined if the status has neither a reason nor a finding. */
export function kindsOf({ reason, faults }: Explained): SentKinds | undefined {
  const findingKind = faults?.regression?.findingKind ?? null
  if (reason === null && findingKind === null) return undefined
  const ofReason = reason && { ...reason, findingKind: reason.findingKind ?? null }
  return { reason: ofReason, findingKind }
}

/** Adds the kinds. Where a node has sent none, or an unknown one, its text stands in. */
export function withKinds(
  reason: Parameters<typeof readReleasedReason>[0] | null,
  faults: NodeFaults | null,
  sent: SentKinds | undefined
): Explained {
  const read = reason && readReleasedReason(reason)
  return {
    reason: read && sent?.reason ? withSentKinds(read, sent.reason) : read,
    ...(faults && { faults: withFindingKind(faults, sent?.findingKind) })
  }
}

function withSentKinds(
  { findingKind: readFinding, ...read }: StatusReason,
  sent: { readonly kind: string; readonly audience: string; readonly findingKind: string | null }
): StatusReason {
  const findingKind = sent.findingKind && (known(findingKinds, sent.findingKind) ?? readFinding)
  return {
    ...read,
    kind: known(reasonKinds, sent.kind) ?? read.kind,
    audience: known(reasonAudiences, sent.audience) ?? read.audience,
    ...(findingKind && { findingKind })
  }
}

function withFindingKind(faults: NodeFaults, sent: string | null | undefined): NodeFaults {
  const { regression } = faults
  if (regression === undefined) return faults
  const findingKind = known(findingKinds, sent) ?? readReleasedFinding(regression.finding)
  return findingKind ? { ...faults, regression: { ...regression, findingKind } } : faults
}

function known<T extends string>(
  all: readonly T[],
  sent: string | null | undefined
): T | undefined {
  return all.find((one) => one === sent)
}
