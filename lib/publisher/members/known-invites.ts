/** Lists the invites that a home knows to be in use. */
import { toHex } from '../../core/base/bytes.ts'
import { listedInvites } from '../../core/trust/private/current-group.ts'
import { heldRecords } from '../../core/trust/private/held-records.ts'
import { revokedSlotsOf } from '../../core/trust/revocations.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import type { PublisherContext } from '../context.ts'
import { listIssuedInvites } from '../drafts/invite.ts'
import type { KnownInvite } from '../drafts/trust-rotation.ts'
import { readKnownNodes } from './known-nodes.ts'

/** From key records, the nodes that it has seen and the invites that it issued; those with nodes first. */
export async function knownInvites(
  publisher: PublisherContext,
  trustState: TrustState
): Promise<readonly KnownInvite[]> {
  const slots = (await readKnownNodes(publisher)).flatMap((node) => node.slots)
  const issued = await listIssuedInvites(publisher, trustState.network)
  const recorded = heldRecords(trustState).flatMap(({ read }) => read()?.invites ?? [])
  const signers = new Map(recorded.map(({ invite, enrol }) => [toHex(invite), enrol]))
  const all = [
    ...slots.map(({ invite }) => fromZ32(invite)),
    ...[...listedInvites(trustState), ...issued].map(({ invite }) => invite)
  ]
  return [...new Map(all.map((invite) => [toHex(invite), invite]))]
    .filter(([, invite]) => revokedSlotsOf(trustState, invite) !== null)
    .map(([hex, invite]) => ({ invite, enrol: signers.get(hex) ?? null }))
}
