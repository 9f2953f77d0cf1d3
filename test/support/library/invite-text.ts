import { concat, type Bytes } from '../../../lib/core/base/bytes.ts'
import { decodeInvite, encodeInvite } from '../../../lib/core/records/authority/membership.ts'
import { encodeInviteFile } from '../../../lib/core/records/signer-exchange.ts'
import { keyPairFromSeed, sign } from '../../../lib/core/trust/keys.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { idOf, keyOf, person } from '../core/statements.ts'

/** The contents of an invite file for the network `id`, signed by signer 4. */
export function inviteText(id: Bytes, issuedMs: number, slots: number): string {
  const seed = idOf(77)
  const pair = keyPairFromSeed(seed)
  const canonical = encodeInvite({
    network: id,
    invite: pair.key,
    issuedMs,
    notAfterMs: 0,
    slots,
    weight: 1,
    rights: 0,
    labels: [],
    enrol: keyOf(4),
    ext: []
  })
  const invite = decodeInvite(concat([canonical, sign(canonical, person(4))]))
  return toZ32(encodeInviteFile({ invite, seed, join: { version: 1, trustId: id } }))
}
