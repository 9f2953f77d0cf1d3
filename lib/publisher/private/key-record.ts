/** Signs and stores the next key record of a private network. */
import type { Authority } from '../../core/authority/authority.ts'
import type { Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { encodeEntry } from '../../core/records/authority/signature-entries.ts'
import { encodeStatement } from '../../core/records/authority/statement.ts'
import {
  nextRecord,
  type NextRecord,
  type RecordChange
} from '../../core/trust/private/next-record.ts'
import { wipe } from '../../core/trust/secretbox.ts'
import type { PublisherContext } from '../context.ts'
import { currentTrust } from '../drafts/control.ts'
import { readerPairOf, type SigningKey } from '../keys/key-store.ts'

export type KeyChange = Partial<Pick<RecordChange, 'added' | 'revoked' | 'formerReaders'>>

/** Works offline. Throws `NO_KEY` or `OVER_LIMIT`, and then stores nothing. */
export async function writeKeyRecord(
  { clock, random }: PublisherContext,
  authority: Authority,
  key: SigningKey,
  { added = [], revoked = [], formerReaders = [] }: KeyChange
): Promise<NextRecord> {
  const reader = await readerPairOf(currentTrust(authority.trustState).body, key)
  const change = { author: key.key, reader, formerReaders, added, revoked, nowMs: clock.wallMs() }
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
