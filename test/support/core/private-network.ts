/** Builders for the key records and releases of a private network. */
import { alloc, type Bytes } from '../../../lib/core/base/bytes.ts'
import { envelopeExtension, privacyExtension } from '../../../lib/core/records/authority/privacy.ts'
import type { Release } from '../../../lib/core/records/authority/release.ts'
import type { Statement } from '../../../lib/core/records/authority/statement.ts'
import type { InviteFile } from '../../../lib/core/records/signer-exchange.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { boxPairOf } from '../../../lib/core/trust/private/box.ts'
import { nextRecord, type RecordChange } from '../../../lib/core/trust/private/next-record.ts'
import { sealEnvelope } from '../../../lib/core/trust/private/release-keys.ts'
import type { TrustState } from '../../../lib/core/trust/state/trust-state.ts'
import {
  foundNetwork,
  idOf,
  keyOf,
  makeArtifact,
  makeMembership,
  makeRelease,
  nodePair,
  person,
  signed,
  testNowMs
} from './statements.ts'

/** Signers 1 to 3 release; 4 and 5 enrol. */
export const privateRoles = { enrol: { members: [4, 5] } }
export const privateNetwork = foundNetwork({ roles: privateRoles, ext: [privacyExtension([])] })

const random = new SeededRandom(34)

export function inviteFile(invite: number, slots = 64, enroller = 4): InviteFile {
  const network = privateNetwork.id
  const spec = { network, invite, slot: 0, node: 1, enroller, inviteFields: { slots } }
  return {
    invite: makeMembership(spec).invite,
    seed: nodePair(1_000_000 + invite).secret.slice(0, 32),
    join: { version: 1, trustId: network }
  }
}

/** The signed parts of the next key record. */
export function rekey(
  trustState: TrustState,
  change: Partial<RecordChange> = {},
  enroller = 4
): readonly Statement[] {
  const by = { author: keyOf(enroller), reader: boxPairOf(person(enroller)) }
  const request = { ...by, added: [], revoked: [], nowMs: testNowMs, ...change }
  return nextRecord(trustState, request, random).parts.map((part) => signed(part, [enroller]))
}

/** Release `seq`, whose plaintext core has the key `idOf(seq)`. */
export function privateRelease(group: Bytes, seq: number): Release {
  const artifact = makeArtifact(seq)
  const plain = { ...artifact.tree, key: idOf(seq) }
  const ext = [envelopeExtension(sealEnvelope(group, random.fill(alloc(32)), [plain]))]
  return makeRelease(privateNetwork.id, { seq, artifacts: [artifact], ext })
}
