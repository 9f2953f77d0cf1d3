/** Drafts the next trust from changes to members, thresholds and feeds, with the invites it keeps. */
import { toHex, equal, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { ROLE, type Member, type Role, type RoleName } from '../../core/records/authority/roles.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import { wireVersions } from '../../core/records/frames/connection.ts'
import type { Card } from '../../core/records/signer-exchange.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { listedReaderKey } from '../../core/records/authority/privacy.ts'
import {
  feedOwnersOf,
  rotatedKeysOf,
  withFeedOwners,
  withRotatedKeys,
  type FeedOwner,
  type KeptInvite,
  type RotatedKey
} from '../../core/records/authority/trust-extensions.ts'
import { revokedClaimsOf } from '../../core/records/authority/revoked-claims.ts'
import { isAmong, keptInvitesOf, revokedSlotsOf } from '../../core/trust/revocations.ts'
import { hasKey, roleMembers, trustKeys } from '../../core/trust/state/quorum.ts'
import { currentTrust } from './control.ts'
import { builderOf, checkThresholds, drawSignerOf, memberOf, withPrivacy } from './initial-trust.ts'
import { createDraft, type Draft } from './request.ts'
import {
  keepChanges,
  keepRevocations,
  removedEnrolKeys,
  withoutRevokesOf
} from './kept-revocations.ts'
import { nextDrawNumber } from './release.ts'
import { feedsMax } from '../../core/base/limits.ts'

export interface NewRoleMember {
  readonly role: RoleName
  readonly card: Card
  /** Role `build` only; null elsewhere. */
  readonly organisation: string | null
}

export interface Rotation {
  readonly add: readonly NewRoleMember[]
  readonly drop: readonly { readonly role: RoleName; readonly label: string }[]
  readonly need: readonly { readonly role: RoleName; readonly threshold: number }[]
  /** Null keeps the current feeds. */
  readonly feeds: readonly Bytes[] | null
  /** Trust version; null selects the next one not seen or signed locally. */
  readonly number: number | null
  /** Highest locally signed version. */
  readonly signed: number
  readonly raiseEpoch: boolean
  /** Minimum gossip protocol version; null keeps the current one. */
  readonly protocol?: number | null
  /** Null keeps who may connect. */
  readonly access?: Trust['access'] | null
  /** Makes the network private. It cannot be made public again. */
  readonly isPrivate?: boolean
  /** New cards of listed signers, for their reader keys. */
  readonly cards?: readonly Card[]
  /** Without it, the invites of a removed enrol key end. */
  readonly keep?: KeptInvites
  /** Ends the revocations of the enrol keys that it removes. */
  readonly dropsRevocations?: boolean
  readonly expiresMs: number
  readonly allowSplit: boolean
  readonly nowMs: number
}

/**
 * Drafts a trust for the old and new root keys to sign. Versions are not reused. Throws
 * `USAGE` for an unknown label and `SPLIT_QUORUM` like `init`.
 */
export function proposeTrust(trustState: TrustState, rotation: Rotation): Draft {
  const before = currentTrust(trustState).body
  const roles = before.roles
    .map((role) => applyRotation(role, rotation))
    .filter(({ members }) => members.length > 0)
  for (const { role } of rotation.add) {
    if (!roles.some((entry) => entry.role === ROLE[role])) roles.push(newRole(role, rotation))
  }
  const trust: Trust = {
    ...before,
    version: versionFor(trustState, rotation),
    epoch: before.epoch + (rotation.raiseEpoch ? 1 : 0),
    issuedMs: rotation.nowMs,
    expiresMs: rotation.nowMs + rotation.expiresMs,
    roles: roles.map((role) => withDrawRanges(trustState, role)),
    feeds: rotation.feeds ?? before.feeds,
    access: rotation.access ?? before.access,
    ...protocolRange(before, rotation.protocol ?? null)
  }
  checkThresholds(trust, rotation.allowSplit, before)
  if (rotation.access === 'members' && trust.membership === 'open')
    throw new OtaError('USAGE', 'an open network has no members, so it must accept any peer')
  const cards = [...(rotation.cards ?? []), ...rotation.add.map(({ card }) => card)]
  const dropped = rotation.dropsRevocations === true ? removedEnrolKeys(before, trust) : []
  const believed = withoutRevokesOf(trustState, dropped)
  const next = withPrivacy(
    keepChanges(trustState, keepInvites(believed, trust, rotation.keep ?? null)),
    rotation.isPrivate === true,
    cards
  )
  for (const { label, key } of rotation.cards ?? []) {
    if (listedReaderKey(next, key) !== null) continue
    throw new OtaError('USAGE', `the card of "${label}" adds no reader key`, {
      hint: '--card takes what "keys card" writes for an external signer of a private network'
    })
  }
  const complete = keepRevocations(trustState, withFeedOwners(next, cards), dropped)
  return createDraft(trustState.network, { tag: 'trust', trust: complete })
}

/**
 * The feeds once `card` has replaced the signer `label`. If the list is full, that signer's feed
 * makes room, or else a former signer's. `known` adds to the owners that the trust records.
 */
export function rotateFeeds(
  trust: Trust,
  label: string,
  card: Card,
  known: readonly FeedOwner[]
): readonly Bytes[] {
  const feeds = trust.feeds.filter((feed) => !equal(feed, card.feed))
  if (feeds.length < feedsMax) return [...feeds, card.feed]
  const owners = [...feedOwnersOf(trust), ...known].filter((one) =>
    feeds.some((feed) => equal(feed, one.feed))
  )
  const replaced = trust.roles.flatMap(({ members }) => members).find((one) => one.label === label)
  const leaving =
    owners.find(({ key }) => replaced !== undefined && equal(key, replaced.key)) ??
    owners.find(({ key }) => !trustKeys(trust).some((listed) => equal(listed, key)))
  return feeds.map((feed) =>
    leaving !== undefined && equal(feed, leaving.feed) ? card.feed : feed
  )
}

/**
 * The values of a new draw signer begin at the next draw number. One that was listed before keeps
 * its range, since its earlier values are public.
 */
function withDrawRanges(trustState: TrustState, role: Role): Role {
  const listed = trustState.trusts.flatMap(({ body }) => roleMembers(body, 'draw'))
  const members = role.members.map((member) => {
    const { draw } = member
    if (draw === null) return member
    const earlier = listed.find((other) => other.draw !== null && equal(other.draw.root, draw.root))
    const first = earlier?.draw?.first ?? Math.max(draw.first, nextDrawNumber(trustState))
    return { ...member, draw: { ...draw, first } }
  })
  return { ...role, members }
}

/** Rejects a minimum this program does not support, which would lock the publisher out. */
function protocolRange(before: Trust, low: number | null): Pick<Trust, 'protoLow' | 'protoHigh'> {
  const { high } = wireVersions
  if (low !== null && low > high) {
    throw new OtaError('USAGE', `--protocol ${low}: this program supports gossip up to ${high}`, {
      hint: 'use a newer ota-publish, once `ota-node versions` shows that nodes support it'
    })
  }
  return { protoLow: low ?? before.protoLow, protoHigh: Math.max(before.protoHigh, high) }
}

function versionFor(trustState: TrustState, { number, signed }: Rotation): number {
  const next = Math.max(highestVersion(trustState), signed) + 1
  const minVersion = (trustState.trust?.body.version ?? 0) + 1
  if (number === null || number >= minVersion) return number ?? next
  throw new OtaError('USAGE', `--number ${number}: trust ${minVersion - 1} is already in force`, {
    hint: `use ${next}, or omit --number`
  })
}

/** Replaces `label` with `card` in every role. */
export function replaceSigner(
  trust: Trust,
  label: string,
  card: Card
): Pick<Rotation, 'add' | 'drop'> {
  const drop = dropEverywhere(trust, label)
  const add = drop.map(({ role, organisation }) => ({ role, card, organisation }))
  return { add, drop }
}

/** Lists the roles of `label`. Throws `USAGE` if it has none. */
export function dropEverywhere(
  trust: Trust,
  label: string
): readonly { role: RoleName; label: string; organisation: string | null }[] {
  const assignments = trust.roles.flatMap(({ role, members }) => {
    const name = nameOfRole(role)
    const member = members.find((entry) => entry.label === label)
    if (name === null || member === undefined) return []
    return [{ role: name, label, organisation: member.organisation }]
  })
  if (assignments.length > 0) return assignments
  const labels = new Set(trust.roles.flatMap(({ members }) => members.map((entry) => entry.label)))
  throw new OtaError('USAGE', `trust ${trust.version} lists no "${label}"`, {
    hint: `it lists ${[...labels].toSorted().join(', ')}`
  })
}

function applyRotation(role: Role, { add, drop, need }: Rotation): Role {
  const name = nameOfRole(role.role)
  if (name === null) return role
  const droppedLabels = drop.filter((entry) => entry.role === name).map(({ label }) => label)
  for (const label of droppedLabels) {
    if (role.members.some((member) => member.label === label)) continue
    throw new OtaError('USAGE', `role ${name} has no "${label}"`, {
      hint: `it has ${role.members.map((member) => member.label).join(', ')}`
    })
  }
  const retained = role.members.filter(({ label }) => !droppedLabels.includes(label))
  const added = add.filter((entry) => entry.role === name).map(asMember)
  const threshold = need.find((entry) => entry.role === name)?.threshold ?? role.threshold
  return { role: role.role, threshold, members: [...retained, ...added] }
}

function newRole(name: RoleName, { add, need }: Rotation): Role {
  const members = add.filter((entry) => entry.role === name).map(asMember)
  const threshold = need.find((entry) => entry.role === name)?.threshold ?? 1
  return { role: ROLE[name], threshold, members }
}

function asMember({ role, card, organisation }: NewRoleMember): Member {
  if (role === 'build') return builderOf({ card, organisation: organisation ?? '' })
  return role === 'draw' ? drawSignerOf(card) : memberOf(card)
}

function nameOfRole(role: number): RoleName | null {
  // Cast: the keys of ROLE are the role names.
  return (Object.keys(ROLE) as RoleName[]).find((name) => ROLE[name] === role) ?? null
}

function highestVersion({ trusts, held, trust }: TrustState): number {
  const versions = trusts.map(({ body }) => body.version)
  for (const { parsed } of held.values()) {
    if (parsed.tag === 'trust') versions.push(parsed.known.body.version)
  }
  return Math.max(trust?.body.version ?? 0, ...versions)
}

/** Lists added and dropped role members. */
export function diffRoleMembers(
  before: Trust,
  next: Trust
): { added: string[]; dropped: string[] } {
  const [old, now] = [roleAssignments(before), roleAssignments(next)]
  return {
    added: [...now].filter(([key]) => !old.has(key)).map(([, text]) => text),
    dropped: [...old].filter(([key]) => !now.has(key)).map(([, text]) => text)
  }
}

/** Maps each role and key pair to `role=label`. */
function roleAssignments(trust: Trust): Map<string, string> {
  const assignments = trust.roles.flatMap(({ role, members }) =>
    members.map(({ key, label }) => {
      const name = nameOfRole(role) ?? String(role)
      return [`${role} ${toHex(key)}`, `${name}=${label}`] as const
    })
  )
  return new Map(assignments)
}

export interface KnownInvite {
  readonly invite: Bytes
  /** Null if it is not known which key signed it. */
  readonly enrol: Bytes | null
}

/** The invites that outlast the enrol key which a trust replaces. */
interface KeptInvites {
  /** The last ones end if the trust has no room. */
  readonly invites: readonly KnownInvite[]
  readonly isPlanned: boolean
}

/** Only listed invites are kept, so that the old key cannot issue backdated ones. */
export function keepInvites(trustState: TrustState, next: Trust, keep: KeptInvites | null): Trust {
  const before = currentTrust(trustState).body
  const carry = ({ invite }: { readonly invite: Bytes }) => keptInvite(trustState, invite) ?? []
  const earlier = rotatedKeysOf(before)
    .filter(({ enrol }) => !hasKey(before, 'enrol', enrol))
    .map((entry) => ({ ...entry, invites: entry.invites.flatMap(carry) }))
  const removed = roleMembers(before, 'enrol').find(({ key }) => !hasKey(next, 'enrol', key))
  let keys: readonly RotatedKey[] = earlier
  if (keep !== null && removed !== undefined) {
    const taken = new Set(keptInvitesOf(before).map(({ invite }) => toHex(invite)))
    const own = keep.invites.filter(
      ({ invite, enrol }) => equal(enrol ?? removed.key, removed.key) && !taken.has(toHex(invite))
    )
    keys = [
      ...earlier,
      { enrol: removed.key, isPlanned: keep.isPlanned, invites: own.flatMap(carry) }
    ]
  }
  for (;;) {
    const needed = keys.filter(({ isPlanned, invites }) => isPlanned || invites.length > 0)
    const trust = withRotatedKeys(next, needed)
    if (trust !== null) return trust
    const last = needed.at(-1)
    const shortened = last?.invites.length ? [{ ...last, invites: last.invites.slice(0, -1) }] : []
    keys = [...needed.slice(0, -1), ...shortened]
  }
}

/** Null if the whole invite is revoked. */
function keptInvite(trustState: TrustState, invite: Bytes): KeptInvite | null {
  const revoked = revokedSlotsOf(trustState, invite)
  if (revoked === null) return null
  const claims = [
    ...keptInvitesOf(trustState.trust?.body).flatMap((kept) => kept.claims),
    ...trustState.revokes.flatMap(({ body }) => revokedClaimsOf(body))
  ].filter((claim) => equal(claim.invite, invite))
  return { invite, revoked, claims: claims.filter((one, i) => !isAmong(claims.slice(0, i), one)) }
}
