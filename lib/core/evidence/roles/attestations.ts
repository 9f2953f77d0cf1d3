import { isLifted } from '../../trust/queries/release-permission.ts'
import { slotRecords, type AttestationStore, type AttestationSlot } from './attestation-store.ts'
import type { RoleContext } from './role-context.ts'
import type { Attestations, Dispute } from './types.ts'

const none: Attestations = { organisations: [], builders: [], conflicts: [] }

export interface ArtifactRef {
  /** The release id, in hex. */
  readonly hex: string
  /** Index of the artifact in the release. */
  readonly index: number
}

/** Lists the builders that reproduced an artifact and those that dispute it (S54, S55, S56). */
export function summariseAttestations(
  store: AttestationStore,
  context: RoleContext,
  { hex, index }: ArtifactRef,
  nowMs: number
): Attestations {
  const slots = store.slotsOf(hex, index)
  if (slots.length === 0) return none
  const conflicts = slots.flatMap((slot) => openDisputes(slot, context, nowMs))
  const agreeing = slots.filter((slot) => isAgreed(slot, context, nowMs))
  const members = agreeing.flatMap(({ signer }) => context.builders.get(signer) ?? [])
  const organisations = new Set(members.map(({ organisation, label }) => organisation ?? label))
  return {
    organisations: [...organisations].toSorted(),
    builders: members.map(({ label }) => label).toSorted(),
    conflicts: conflicts.toSorted((a, b) => (a.label < b.label ? -1 : 1))
  }
}

function openDisputes(
  slot: AttestationSlot,
  context: RoleContext,
  nowMs: number
): readonly Dispute[] {
  const member = context.builders.get(slot.signer)
  if (member === undefined) return []
  const { label, organisation } = member
  return slotRecords(slot)
    .filter(({ payload }) => !payload.agrees && nowMs < payload.untilMs)
    .filter(({ id }) => !isLifted(context.trustState, id))
    .map(({ id, payload }) => {
      return { id, label, organisation: organisation ?? label, treeDigest: payload.treeDigest }
    })
}

/** Whether the builder's newest record is a match. One that ties with a dispute does not count. */
function isAgreed(slot: AttestationSlot, context: RoleContext, nowMs: number): boolean {
  const { agree, dispute } = slot
  if (agree === null || nowMs >= agree.payload.untilMs) return false
  if (openDisputes(slot, context, nowMs).length > 0) return false
  return dispute === null || nowMs >= dispute.payload.untilMs || agree.seq > dispute.seq
}
