/**
 * The formats of invites and certificates, which together prove that a node is a member of a network. An
 * enrol key, which the network lists as allowed to invite, signs an invite with a number of slots, one per
 * node. The invite's own key then signs a certificate that assigns a slot to a node's key.
 */

import { concat, copy, equal, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { membershipBytesMax } from '../../base/limits.ts'
import {
  decodeWhole,
  encodeWhole,
  refine,
  struct,
  tagged,
  checkSize,
  type Codec,
  type Fail,
  type Infer
} from '../codec/codec.ts'
import { ext, list } from '../codec/collections.ts'
import { Reader } from '../codec/reader.ts'
import { fixed, key, ms, name, text, u16, u8, within } from '../codec/primitives.ts'

/** Domain tags. Their first byte, 0x75, distinguishes these records from evidence. */
const INVITE_TAG = 'upswell/invite/1'
const CERTIFICATE_TAG = 'upswell/certificate/1'

/** A signature, and the bytes that it covers. */
interface Signed {
  readonly canonical: Bytes
  readonly signature: Bytes
}

/** A public key that an enrol key has authorized to certify a number of slots. */
export type Invite = InviteFields & Signed
export type Label = Invite['labels'][number]

/** A reporting key in one slot of an invite, signed by the invite key. */
export type Certificate = CertificateFields & Signed

/** An invite and certificate with their combined encoding of at most 1,024 bytes. */
export interface Membership {
  readonly invite: Invite
  readonly certificate: Certificate
  readonly wire: Bytes
}

const decodeOptions = { what: 'membership', bytesMax: membershipBytesMax }
const signatureField = fixed(64)

/** The fields signed by the enrol key. */
export type InviteFields = Infer<typeof inviteFields>
const inviteFields = struct({
  network: fixed(32),
  invite: key,
  issuedMs: ms,
  /** The last time at which it can issue certificates; 0 for no expiry. */
  notAfterMs: ms,
  slots: within(u16, { min: 1 }),
  weight: within(u16, { min: 1 }),
  /** Bit 0: may vote. */
  rights: u8,
  labels: list(16, struct({ name, value: text(64) })),
  enrol: key,
  ext
})

function checkInvite({ labels, issuedMs, notAfterMs }: InviteFields, fail: Fail): void {
  // Different readers could resolve a duplicate label differently.
  if (new Set(labels.map((label) => label.name)).size < labels.length) {
    fail('NOT_CANONICAL', 'duplicate label name')
  }
  if (notAfterMs !== 0 && notAfterMs < issuedMs)
    fail('NOT_CANONICAL', 'expires before it is issued')
}

/** The fields signed by the invite key. */
export type CertificateFields = Infer<typeof certificateFields>
const certificateFields = struct({
  network: fixed(32),
  invite: key,
  slot: u16,
  node: key,
  issuedMs: ms
})

/** A record followed by the signature over it. */
function signed<T>(codec: Codec<T>): Codec<T & Signed> {
  return {
    write(writer, value) {
      codec.write(writer, value)
      signatureField.write(writer, value.signature)
    },
    read(reader) {
      const start = reader.offset
      const fields = codec.read(reader)
      const canonical = copy(reader.since(start))
      const signature = reader.field('signature', () => signatureField.read(reader))
      return { ...fields, canonical, signature }
    }
  }
}

const invite = tagged(INVITE_TAG, refine(inviteFields, checkInvite))
const certificate = tagged(CERTIFICATE_TAG, certificateFields)
/** An invite and its signature, as part of another record. */
export const signedInvite: Codec<Invite> = signed(invite)
const signedCertificate: Codec<Certificate> = signed(certificate)

/** The canonical bytes that the enrol key signs. Throws `NOT_CANONICAL` or `OVER_LIMIT`. */
export function encodeInvite(fields: InviteFields): Bytes {
  const canonical = encodeWhole(invite, fields, 'invite')
  checkSize(canonical.byteLength, decodeOptions)
  return canonical
}

/** An invite and its signature, all of `bytes`. Throws `NOT_CANONICAL`, `OVER_LIMIT`. */
export function decodeInvite(bytes: Bytes): Invite {
  return decodeWhole(signedInvite, bytes, { ...decodeOptions, what: 'invite' })
}

/** The canonical bytes that the invite key signs. Throws `NOT_CANONICAL`. */
export function encodeCertificate(fields: CertificateFields): Bytes {
  return encodeWhole(certificate, fields, 'certificate')
}

/** A certificate and its signature, all of `bytes`. Throws `NOT_CANONICAL`, `OVER_LIMIT`. */
export function decodeCertificate(bytes: Bytes): Certificate {
  return decodeWhole(signedCertificate, bytes, { ...decodeOptions, what: 'certificate' })
}

/** Combines a signed invite and certificate. Throws like `decodeMembership`. */
export function encodeMembership(invitePart: Signed, certificatePart: Signed): Membership {
  const parts = [
    invitePart.canonical,
    invitePart.signature,
    certificatePart.canonical,
    certificatePart.signature
  ]
  return decodeMembership(concat(parts))
}

/**
 * Decodes invite ‖ signature ‖ certificate ‖ signature and checks that they match. Throws
 * `OVER_LIMIT`, `NOT_CANONICAL`, or `WRONG_NETWORK` if their networks differ from each other or
 * from `network`. Does not verify the signatures.
 */
export function decodeMembership(bytes: Bytes, network?: Bytes): Membership {
  checkSize(bytes.byteLength, decodeOptions)
  const reader = new Reader(bytes, decodeOptions.what)
  const invitePart = reader.field('invite', () => signedInvite.read(reader))
  const certificatePart = reader.field('certificate', () => signedCertificate.read(reader))
  reader.end()
  if (
    !equal(invitePart.network, certificatePart.network) ||
    !equal(invitePart.network, network ?? invitePart.network)
  ) {
    throw new OtaError('WRONG_NETWORK', 'membership: made for another network')
  }
  checkMatch(invitePart, certificatePart, reader.reject)
  return { invite: invitePart, certificate: certificatePart, wire: copy(bytes) }
}

function checkMatch(invitePart: Invite, certificatePart: Certificate, fail: Fail): void {
  if (!equal(invitePart.invite, certificatePart.invite))
    fail('NOT_CANONICAL', 'the certificate belongs to another invite')
  if (certificatePart.slot >= invitePart.slots) {
    fail('NOT_CANONICAL', `slot ${certificatePart.slot}, the invite has ${invitePart.slots}`)
  }
  const late = invitePart.notAfterMs !== 0 && certificatePart.issuedMs > invitePart.notAfterMs
  if (certificatePart.issuedMs < invitePart.issuedMs || late) {
    fail('NOT_CANONICAL', 'certificate issued outside the validity period of its invite')
  }
}
