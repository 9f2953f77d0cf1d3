/**
 * Looks up the keys of a role in a trust (a network's signed list of keys), and counts a statement's signers
 * against that role's k-of-n threshold.
 */

import { equal, toHex, type Bytes } from '../../base/bytes.ts'
import { memoize } from '../../base/memoize.ts'
import { isPrivate } from '../../records/authority/privacy.ts'
import { ROLE, type Member, type Role, type RoleName } from '../../records/authority/roles.ts'
import type { Trust } from '../../records/authority/trust.ts'
import type { KnownStatement } from './known-statement.ts'

/** Progress towards a threshold. Counts distinct keys of a role, not signatures. */
export interface QuorumCount {
  readonly have: number
  readonly need: number
  readonly signers: readonly Member[]
}

/** Members of a role; empty if the trust omits the role. */
export function roleMembers(trust: Trust, name: RoleName): readonly Member[] {
  return findRole(trust, name)?.members ?? []
}

function findRole({ roles }: Trust, name: RoleName): Role | null {
  const wanted = ROLE[name]
  for (const role of roles) if (role.role === wanted) return role
  return null
}

/** The distinct keys of all roles in a trust. */
export function trustKeys(trust: Trust): readonly Bytes[] {
  const keys = new Map<string, Bytes>()
  for (const { members } of trust.roles) {
    for (const { key } of members) keys.set(toHex(key), key)
  }
  return [...keys.values()]
}

export function hasKey(trust: Trust, name: RoleName, key: Bytes): boolean {
  const hex = toHex(key)
  return roleMembers(trust, name).some((member) => toHex(member.key) === hex)
}

/**
 * Counts the distinct signers that hold role `name`. The threshold of a role that the trust omits
 * can never be met.
 */
export function countSigners(
  trust: Trust,
  name: RoleName,
  { signers }: Pick<KnownStatement<unknown>, 'signers'>
): QuorumCount {
  const role = findRole(trust, name)
  const found = membersAmong(role?.members ?? [], signers)
  return { have: found.length, need: Math.max(1, role?.threshold ?? 1), signers: found }
}

/** Whether releases need several signatures, and anyone may run a node. No one team owns such a network. */
export function hasIndependentOperators(trust: Trust | null | undefined): boolean {
  return !!trust && !isPrivate(trust) && (findRole(trust, 'release')?.threshold ?? 1) > 1
}

export function hasQuorum({ have, need }: QuorumCount): boolean {
  return have >= need
}

function membersAmong(members: readonly Member[], signers: readonly Bytes[]): readonly Member[] {
  // For a few keys, comparing bytes is faster than converting to hex.
  if (members.length * signers.length <= 64) {
    const found: Member[] = []
    for (const member of members) if (includes(signers, member.key)) found.push(member)
    return found
  }
  const signed = signerHexKeys(signers)
  const keys = memberHexKeys(members)
  return members.filter((_, index) => signed.has(keys[index] ?? ''))
}

function includes(keys: readonly Bytes[], key: Bytes): boolean {
  for (const candidate of keys) if (equal(candidate, key)) return true
  return false
}

// Both lists are immutable and recounted on every state change, so cache their hex forms.
const signerHexKeys = memoize((keys: readonly Bytes[]) => new Set(keys.map(toHex)))
const memberHexKeys = memoize((members: readonly Member[]) => members.map(({ key }) => toHex(key)))
