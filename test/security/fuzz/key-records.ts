/** Fuzzes the decoders and boxes of private releases, also behind a valid enrol signature. */
import { alloc, concat, equal, fromText, type Bytes } from '../../../lib/core/base/bytes.ts'
import {
  decodeKeyPart,
  decodeKeyRecord,
  encodeKeyPart,
  encodeKeyRecord
} from '../../../lib/core/records/authority/key-record.ts'
import {
  envelopeExtension,
  envelopeOf,
  externalReadersOf,
  privacyExtension
} from '../../../lib/core/records/authority/privacy.ts'
import { encodeCanonical, type Statement } from '../../../lib/core/records/authority/statement.ts'
import { decodeCard, encodeCard } from '../../../lib/core/records/signer-exchange.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { hash } from '../../../lib/core/trust/hash.ts'
import { admit } from '../../../lib/core/trust/intake/admit.ts'
import { boxPairOf } from '../../../lib/core/trust/private/box.ts'
import { currentGroup } from '../../../lib/core/trust/private/current-group.ts'
import {
  decodeSlotKeys,
  deriveSlotKeys,
  encodeSlotKeys
} from '../../../lib/core/trust/private/key-tree.ts'
import { Keyring } from '../../../lib/core/trust/private/keyring.ts'
import { openRelease } from '../../../lib/core/trust/private/release-keys.ts'
import { openSealed, sealToSigners } from '../../../lib/core/trust/private/readers.ts'
import { emptyTrustState } from '../../../lib/core/trust/state/derive-state.ts'
import type { TrustState } from '../../../lib/core/trust/state/trust-state.ts'
import {
  inviteFile,
  privateNetwork,
  privateRelease,
  rekey
} from '../../support/core/private-network.ts'
import { idOf, keyOf, person, signed, testNowMs } from '../../support/core/statements.ts'
import { mutateBytes, mutateValue } from './mutate.ts'
import type { FuzzRandom } from './random.ts'
import { assertSanity, attempt, refusedWith, taken, tryEncode, type Target } from './target.ts'

function withStatement(state: TrustState, statement: Statement): TrustState {
  const verdict = admit(state, statement, testNowMs)
  return ('trustState' in verdict ? verdict.trustState : null) ?? state
}

const invite = inviteFile(1)
const founded = withStatement(emptyTrustState(privateNetwork.id), privateNetwork.first)
const revoked = [{ invite: invite.invite.invite, slots: [5, 40] }]
const [statement] = rekey(founded, { added: [invite], revoked }) as [Statement]
const keyed = withStatement(founded, statement)
const part = decodeKeyPart(statement.body)
const record = decodeKeyRecord(part.bytes)
const release = privateRelease(record.group, 1)
const [member, outsider] = [deriveSlotKeys(invite, 4), deriveSlotKeys(invite, 5)]
const [rightCipher] = openRelease(keyed, release, member)?.values() ?? []

/** A decoder must accept only what its encoder writes. */
function canonical<T>(
  name: string,
  sample: Bytes,
  decode: (bytes: Bytes) => T,
  encode: (value: T) => Bytes
): Target {
  return {
    name,
    weight: 2,
    sanity: () => assertSanity(equal(encode(decode(sample)), sample), name),
    run(random, offered) {
      const bytes = (offered.bytes = mutateBytes(sample, random))
      return attempt(
        () => decode(bytes),
        (value) => (equal(encode(value), bytes) ? null : 'non-canonical encoding')
      )
    }
  }
}

/** An authenticated decoder must refuse every change to what it reads. */
function authenticated(name: string, sample: Bytes, open: (bytes: Bytes) => Bytes | null): Target {
  const content = open(sample)
  return {
    name,
    weight: 1,
    sanity: () => assertSanity(content !== null, name),
    run(random, offered) {
      const opened = open((offered.bytes = mutateBytes(sample, random)))
      if (opened === null) return refusedWith('NO_KEY')
      return taken(equal(opened, content ?? alloc(0)) ? null : 'other content was accepted')
    }
  }
}

function mutatedPart(random: FuzzRandom): Bytes {
  if (random.chance(1, 4)) return mutateBytes(statement.body, random)
  const edited = random.chance(1, 2)
    ? tryEncode(() => encodeKeyRecord(mutateValue(record, random)))
    : null
  const bytes = edited ?? mutateBytes(part.bytes, random)
  return tryEncode(() => encodeKeyPart({ ...part, bytes, digest: hash([bytes]) })) ?? statement.body
}

/** Whatever an enroller signs, a member gets the right key or none, and a revoked slot none. */
const signedRecords: Target = {
  name: 'signed key records',
  weight: 4,
  sanity: () => assertSanity(rightCipher !== undefined, 'a member reads'),
  run(random, offered) {
    const body = (offered.bytes = mutatedPart(random))
    const bytes = encodeCanonical(privateNetwork.id, statement.type, body)
    const state = withStatement(
      founded,
      signed({ ...statement, body, canonical: bytes, entries: [] }, [4])
    )
    currentGroup(state)
    if (openRelease(state, release, outsider) !== null) return taken('a revoked slot reads')
    const [cipher] = openRelease(state, release, member)?.values() ?? []
    if (cipher === undefined) return refusedWith('NO_KEY')
    return taken(equal(cipher.key, rightCipher?.key ?? alloc(0)) ? null : 'another key')
  }
}

const envelope = release.ext[0]?.bytes ?? alloc(0)
const readers = privacyExtension([{ signer: keyOf(1), reader: idOf(1) }])
const card = { label: 'a', key: keyOf(1), feed: idOf(2), draw: null, reader: idOf(3) }
const message = sealToSigners(privateNetwork.trust, fromText('output'), new SeededRandom(1))

export const keyTargets: readonly Target[] = [
  signedRecords,
  canonical('key record parts', statement.body, decodeKeyPart, encodeKeyPart),
  canonical('key records', part.bytes, decodeKeyRecord, encodeKeyRecord),
  canonical(
    'envelopes',
    envelope,
    (bytes) => envelopeOf({ ext: [{ tag: 128, bytes }] })!,
    (value) => envelopeExtension(value).bytes
  ),
  canonical(
    'cards with a reader key',
    encodeCard(card, () => alloc(64)),
    decodeCard,
    (value) => encodeCard(value, () => value.signature)
  ),
  {
    name: 'reader lists',
    weight: 1,
    sanity: () =>
      assertSanity(
        externalReadersOf({ ...privateNetwork.trust, ext: [readers] }).length === 1,
        'a list'
      ),
    run(random, offered) {
      const bytes = (offered.bytes = mutateBytes(readers.bytes, random))
      const list = externalReadersOf({ ...privateNetwork.trust, ext: [{ tag: 128, bytes }] })
      if (list.length === 0) return refusedWith('NOT_CANONICAL')
      return taken(equal(privacyExtension(list).bytes, bytes) ? null : 'non-canonical encoding')
    }
  },
  authenticated('sealed envelopes', envelope, (bytes) => {
    const changed = { ...release, ext: [{ tag: 128, bytes }] }
    if (new Keyring(member).problemWith(keyed, changed) !== null) return null
    return concat([...(openRelease(keyed, changed, member)?.values() ?? [])].map(({ key }) => key))
  }),
  authenticated('slot keys', encodeSlotKeys(member), (bytes) => {
    const keys = decodeSlotKeys(bytes)
    return keys && encodeSlotKeys(keys)
  }),
  authenticated('messages for signers', message, (bytes) => openSealed(bytes, boxPairOf(person(1))))
]
