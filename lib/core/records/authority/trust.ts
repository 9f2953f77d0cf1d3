/** The binary format of a trust document, which lists a network's roles, keys and thresholds. */
import { toHex } from '../../base/bytes.ts'
import { trustBytesMax } from '../../base/limits.ts'
import {
  refine,
  struct,
  encodeAndDecode,
  type Codec,
  type Fail,
  type Infer
} from '../codec/codec.ts'
import { ext, list } from '../codec/collections.ts'
import { id, key, ms, name, oneOf, text, u32, u8, uint } from '../codec/primitives.ts'
import { ROLE, type Member, type Role } from './roles.ts'

const draw: Codec<NonNullable<Member['draw']>> = struct({ root: id, first: u32 })
const labelCodec = text(32)

/** Members of unknown roles have only a key and a label. New data must go into `ext`. */
function member(role: number): Codec<Member> {
  return {
    write(writer, value) {
      if ((role === ROLE.draw) !== (value.draw !== null)) {
        writer.fail('BAD_TRUST', 'a draw anchor is required in role draw and not allowed elsewhere')
      }
      if ((role === ROLE.build) !== (value.organisation !== null)) {
        writer.fail(
          'BAD_TRUST',
          'an organisation is required in role build and not allowed elsewhere'
        )
      }
      key.write(writer, value.key)
      labelCodec.write(writer, value.label)
      if (value.draw !== null) draw.write(writer, value.draw)
      if (value.organisation === null) return
      writer.field = 'organisation'
      name.write(writer, value.organisation)
    },
    read: (reader) => ({
      key: key.read(reader),
      label: labelCodec.read(reader),
      draw: role === ROLE.draw ? draw.read(reader) : null,
      organisation: role === ROLE.build ? name.read(reader) : null
    })
  }
}

const roleCodec: Codec<Role> = {
  write(writer, value) {
    writer.u8(value.role)
    writer.uint(value.threshold)
    list(64, member(value.role), 'BAD_TRUST').write(writer, value.members)
  },
  read(reader) {
    const number = reader.u8()
    const threshold = reader.uint()
    // A duplicate key is `BAD_TRUST` rather than an encoding error.
    const members = list(64, member(number), 'BAD_TRUST').read(reader)
    return { role: number, threshold, members }
  }
}

export type Trust = Infer<typeof fields>
const fields = struct({
  name,
  version: uint,
  epoch: uint,
  issuedMs: ms,
  expiresMs: ms,
  roles: list(16, roleCodec),
  membership: oneOf(['open', 'enrolled']),
  access: oneOf(['any', 'members']),
  /** Public keys of up to four hypercores. */
  feeds: list(4, key),
  protoLow: u8,
  protoHigh: u8,
  ext
})
const codec = refine(fields, checkTrust)

/** Both also throw `BAD_TRUST`. The trust module checks that keys are curve points. */
export const [encodeTrust, decodeTrust] = encodeAndDecode('trust', codec, trustBytesMax)

/** Checks a trust document's internal consistency, not its signatures. Fails with `BAD_TRUST`. */
function checkTrust(trust: Trust, fail: Fail): void {
  const reject = (reason: string): never => fail('BAD_TRUST', reason)
  if (trust.version < 1 || trust.epoch < 1) reject('version and epoch must be at least 1')
  if (trust.version === 1 && trust.epoch !== 1)
    reject(`version 1 must have epoch 1, not ${trust.epoch}`)
  if (trust.expiresMs <= trust.issuedMs) reject('expires before it is issued')
  if (trust.protoLow < 1 || trust.protoLow > trust.protoHigh) reject('protocol range is empty')
  checkRoles(trust, reject)
  checkLabels(trust.roles, reject)
  for (const role of trust.roles) checkThreshold(role, reject)
}

type Reject = (reason: string) => never

function checkRoles({ roles, membership }: Trust, reject: Reject): void {
  const numbers = new Set(roles.map(({ role }) => role))
  if (numbers.size < roles.length) reject('duplicate role')
  for (const role of ['root', 'release', 'brake'] as const) {
    if (!numbers.has(ROLE[role])) reject(`role ${role} is missing`)
  }
  if (membership === 'enrolled' && !numbers.has(ROLE.enrol)) {
    reject('enrolled membership without role enrol')
  }
}

/** Each key must have one label, or a single signer could appear to be two. */
function checkLabels(roles: readonly Role[], reject: Reject): void {
  const labels = new Map<string, string>()
  for (const { role, members } of roles) {
    const keys = new Set<string>()
    for (const { key: publicKey, label } of members) {
      const hex = toHex(publicKey)
      if (keys.has(hex)) reject(`duplicate key in role ${role}`)
      keys.add(hex)
      if ((labels.get(hex) ?? label) !== label)
        reject(`the key labelled "${label}" also has another label`)
      labels.set(hex, label)
    }
  }
}

/** A threshold must be reachable and, except for `build`, positive. Unknown roles pass. */
function checkThreshold(role: Role, reject: Reject): void {
  const { min, max } = thresholdRange(role)
  if (role.members.length === 0 && max !== null) reject(`role ${role.role} without members`)
  if (role.threshold < min || role.threshold > (max ?? role.threshold)) {
    reject(`threshold of role ${role.role}: need ${min} to ${max}, have ${role.threshold}`)
  }
}

function thresholdRange({ role, members }: Role): { min: number; max: number | null } {
  switch (role) {
    case ROLE.root:
    case ROLE.release:
    case ROLE.brake:
      return { min: 1, max: members.length }
    case ROLE.beacon:
      return { min: 1, max: Math.min(2, members.length) }
    case ROLE.build:
      return { min: 0, max: new Set(members.map(({ organisation }) => organisation)).size }
    case ROLE.draw:
    case ROLE.enrol:
      return { min: 1, max: 1 }
    default:
      return { min: 0, max: null }
  }
}
