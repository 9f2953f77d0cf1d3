/** The extension of a node's status that has the kinds of its reason and of its finding. */
import type { Bytes } from '../base/bytes.ts'
import { orNull } from '../base/errors.ts'
import { decodeWhole, encodeWhole, struct } from './codec/codec.ts'
import { opt } from './codec/collections.ts'
import { text } from './codec/primitives.ts'
import { statusBodyBytesMax } from './frames/status.ts'
import type { NodeFaults } from './node-faults.ts'
import { readReleasedFinding, readReleasedReason } from './released-sentences.ts'
import { findingKinds, reasonAudiences, reasonKinds, type StatusReason } from './status-reason.ts'

/** Words instead of numbers, so that a later version can add some. */
const word = text(24)
const kinds = struct({
  reason: opt(struct({ kind: word, audience: word, findingKind: opt(word) })),
  findingKind: opt(word)
})

interface Explained {
  readonly reason: StatusReason | null
  readonly faults?: NodeFaults | undefined
}

/** The extension's content, or nothing if the status has neither a reason nor a finding. */
export function encodeKinds({ reason, faults }: Explained): readonly Bytes[] {
  const findingKind = faults?.regression?.findingKind ?? null
  if (reason === null && findingKind === null) return []
  const ofReason = reason && { ...reason, findingKind: reason.findingKind ?? null }
  return [encodeWhole(kinds, { reason: ofReason, findingKind }, 'status')]
}

/** Adds the kinds. Where a node has sent none, or an unknown one, its text stands in. */
export function withKinds(
  reason: Parameters<typeof readReleasedReason>[0] | null,
  faults: NodeFaults | null,
  extension: Bytes | undefined
): Explained {
  const options = { what: 'status', bytesMax: statusBodyBytesMax }
  const sent = extension && orNull(() => decodeWhole(kinds, extension, options))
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
