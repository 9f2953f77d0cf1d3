import { alloc, equal } from '../base/bytes.ts'
import { isOtaError } from '../base/errors.ts'
import { decodeMembership } from '../records/authority/membership.ts'
import type { Heads } from '../records/frames/authority.ts'
import type { Believed } from '../trust/belief/believed.ts'
import { verifyMembership } from '../trust/membership.ts'
import { authorityDigest } from '../trust/views/digest.ts'
import type { AuthoritySource } from './ports.ts'

/** The room of the authority set, as far as a channel uses it. */
export interface AuthorityRoom extends Omit<
  AuthoritySource,
  'heads' | 'access' | 'protoLow' | 'member'
> {
  readonly believed: Believed
}

const nothing: Heads = { trustVersion: 0, digest: alloc(32) }

/** The belief as frames name it; the digest is made once per belief. */
export function sourceOf(room: AuthorityRoom): AuthoritySource {
  let of: Believed | null = null
  let heads = nothing
  const current = (): Heads => {
    const { believed } = room
    if (believed === of) return heads
    of = believed
    const version = believed.trust?.body.version ?? 0
    heads = version === 0 ? nothing : { trustVersion: version, digest: authorityDigest(believed) }
    return heads
  }
  return {
    heads: current,
    access: () => room.believed.trust?.body.access ?? 'any',
    protoLow: () => room.believed.trust?.body.protoLow ?? 0,
    member(wire, nowMs) {
      try {
        const seat = verifyMembership(room.believed, decodeMembership(wire), nowMs)
        return seat.tag === 'seat' ? seat.certificate.node : null
      } catch (error) {
        if (!isOtaError(error)) throw error
        return null
      }
    },
    intake: (bytes, from) => room.intake(bytes, from),
    list: (peerTrust) => room.list(peerTrust),
    read: (id) => room.read(id),
    wants: (ids) => room.wants(ids),
    hadDigest: (digest) => equal(current().digest, digest) || room.hadDigest(digest),
    height: (channel) => room.height(channel),
    onChange: (fn) => room.onChange(fn)
  }
}
