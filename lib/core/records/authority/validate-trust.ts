import { toHex } from '../../base/bytes.ts'
import type { Fail } from '../codec/codec.ts'
import { ROLE, type Role } from './roles.ts'

/** The fields of a trust document that have consistency rules. */
interface CheckedFields {
  readonly version: number
  readonly epoch: number
  readonly issuedMs: number
  readonly expiresMs: number
  readonly roles: readonly Role[]
  readonly membership: 'open' | 'enrolled'
  readonly protoLow: number
  readonly protoHigh: number
}

/** Checks a trust document's internal consistency, not its signatures. Fails with `BAD_TRUST`. */
export function checkTrust(trust: CheckedFields, fail: Fail): void {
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

function checkRoles({ roles, membership }: CheckedFields, reject: Reject): void {
  const numbers = new Set(roles.map(({ role }) => role))
  if (numbers.size < roles.length) reject('duplicate role')
  for (const name of ['root', 'release', 'brake'] as const) {
    if (!numbers.has(ROLE[name])) reject(`role ${name} is missing`)
  }
  if (membership === 'enrolled' && !numbers.has(ROLE.enrol)) {
    reject('enrolled membership without role enrol')
  }
}

/** Each key must have one label, or a single signer could appear to be two (S3). */
function checkLabels(roles: readonly Role[], reject: Reject): void {
  const labels = new Map<string, string>()
  for (const { role, members } of roles) {
    const keys = new Set<string>()
    for (const { key, label } of members) {
      const hex = toHex(key)
      if (keys.has(hex)) reject(`duplicate key in role ${role}`)
      keys.add(hex)
      if ((labels.get(hex) ?? label) !== label)
        reject(`the key labelled "${label}" also has another label`)
      labels.set(hex, label)
    }
  }
}

/** A threshold must be reachable and, except for `build`, positive (S4). Unknown roles pass. */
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
