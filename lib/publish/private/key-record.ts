/** Signs and stores the next key record of a private network. */
import type { Authority } from '../../authority/authority.ts'
import { equal, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import type { KeyRecord } from '../../records/authority/key-record.ts'
import { encodeEntry } from '../../records/authority/signature-entries.ts'
import { encodeStatement } from '../../records/authority/statement.ts'
import { nextRecord, type NextRecord, type RecordChange } from '../../trust/private/next-record.ts'
import { wipe } from '../../trust/secretbox.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import type { PublisherContext } from '../context.ts'
import { currentTrust } from '../drafts/control.ts'
import { listIssuedInvites } from '../drafts/invite.ts'
import type { SigningKey } from '../keys/key-store.ts'
import { readerPairOf } from '../keys/reader-key.ts'

export type KeyChange = Partial<Pick<RecordChange, 'added' | 'revoked'>>

/** Works offline. Throws `NO_KEY` or `OVER_LIMIT`, and then stores nothing. */
export async function writeKeyRecord(
  { clock, random }: PublisherContext,
  authority: Authority,
  key: SigningKey,
  { added = [], revoked = [] }: KeyChange
): Promise<NextRecord> {
  const reader = await readerPairOf(currentTrust(authority.trustState).body, key)
  const change = { author: key.key, reader, added, revoked, nowMs: clock.wallMs() }
  let next: NextRecord
  try {
    next = nextRecord(authority.trustState, change, random)
  } finally {
    wipe(reader.secret)
  }
  const parts: Bytes[] = []
  for (const part of next.parts) {
    const entry = encodeEntry({
      key: key.key,
      signature: await key.sign(part.canonical),
      proof: null
    })
    parts.push(encodeStatement({ ...part, entries: [entry] }))
  }
  for (const verdict of await Promise.all(parts.map((part) => authority.intake(part, 'commit')))) {
    if (verdict.tag === 'refused' || verdict.tag === 'pending')
      throw new OtaError(verdict.code, `the key record was refused: ${verdict.message}`)
  }
  return next
}

/** The invites from this home that are not revoked, but whose nodes the record leaves out. */
export async function unlistedInvites(
  publisher: PublisherContext,
  { network, revokes }: TrustState,
  record: KeyRecord
): Promise<readonly Bytes[]> {
  const ended = revokes.filter(({ body }) => body.slots.length === 0).map(({ body }) => body)
  const known = [...record.invites, ...ended]
  return (await listIssuedInvites(publisher))
    .filter((issued) => equal(issued.network, network))
    .map(({ invite }) => invite)
    .filter((invite) => !known.some((other) => equal(other.invite, invite)))
}
