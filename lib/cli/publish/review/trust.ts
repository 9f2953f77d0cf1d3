/** Formats a trust and its changes for review. */
import { equal, toHex } from '../../../core/base/bytes.ts'
import { ROLE, type Member, type Role } from '../../../core/records/authority/roles.ts'
import {
  feedOwnersTag,
  keptChangesOf,
  keptChangesTags,
  keptInvitesTags,
  keptRevocationsOf,
  keptRevocationsTags,
  rotatedKeysOf
} from '../../../core/records/authority/trust-extensions.ts'
import { formatAge } from '../../../core/base/quantities.ts'
import { MINUTE } from '../../../core/base/units.ts'
import type { Release } from '../../../core/records/authority/release.ts'
import { explainTrust } from '../../../publisher/drafts/initial-trust.ts'
import type { Trust } from '../../../core/records/authority/trust.ts'
import type { Ext } from '../../../core/records/codec/collections.ts'
import type { Output } from '../../shared/output.ts'
import { pluralize, escapeText, formatTable } from '../../../core/base/format-text.ts'
import { formatTime } from '../../../host/system/date-time.ts'
import {
  externalReadersOf,
  isPrivate,
  privacyTag
} from '../../../core/records/authority/privacy.ts'
import { splitList } from '../../../core/trust/merged-revokes.ts'

/** Returns the name for a role's wire number, or `role 9` if it is unknown. */
export function roleName(role: number): string {
  const found = Object.entries(ROLE).find(([, number]) => number === role)
  return found?.[0] ?? `role ${role}`
}

/** An older draft may have been made for a fleet that has changed since. */
const freshDraftMs = 10 * MINUTE

type Head = Release['head']

export function draftAge({ issuedMs }: Head, nowMs: number): string[] {
  return nowMs - issuedMs < freshDraftMs ? [] : [`drafted ${formatAge(nowMs - issuedMs)}`]
}

/** Only `--long` shows it. */
export function issuedLines(out: Output, { issuedMs, trustVersion }: Head): string[] {
  return out.options.long ? [`  issued ${formatTime(issuedMs)} under trust ${trustVersion}`] : []
}

/** The roles and terms of a trust. Without `isFull`, leaves the terms to `trustChanges`. */
export function trustLines(out: Output, trust: Trust, isFull = true): string[] {
  const rows = trust.roles.map(({ role, threshold, members }) => {
    const labels = members.map((member) => memberText(out, member)).toSorted()
    return [roleName(role), `${threshold} of ${members.length}`, labels.join(', ')]
  })
  const feeds = trust.feeds.map((feed) => out.id(feed)).join(', ')
  if (isFull) rows.push(['feeds', String(trust.feeds.length), feeds])
  const { name, version, epoch, membership, access, protoLow, protoHigh } = trust
  const keptChanges = keptChangesOf(trust).size
  const joinRule = membership === 'open' ? 'anyone may join' : 'joining requires an invite'
  const accessRule = access === 'members' ? ', nodes talk to members only' : ''
  const terms = [
    `${joinRule}${accessRule}; gossip protocol ${protoLow} to ${protoHigh}`,
    `issued ${formatTime(trust.issuedMs)}, expires ${formatTime(trust.expiresMs)}`,
    ...(isPrivate(trust) ? ['releases are encrypted for signers, builders and enrolled nodes'] : [])
  ]
  return [
    `trust ${version} of ${escapeText(name)}${isFull ? `  epoch ${epoch}  membership ${membership}` : ''}`,
    ...formatTable(rows),
    ...(isFull ? terms : []),
    ...readerLines(out, trust),
    ...keptLines(out, trust),
    ...(keptChanges > 0
      ? [`keeps ${pluralize(keptChanges, 'change')} of variables that former signers made`]
      : []),
    ...extLines(
      trust.ext,
      privacyTag,
      feedOwnersTag,
      ...keptChangesTags,
      ...keptRevocationsTags,
      ...(rotatedKeysOf(trust).length > 0 ? keptInvitesTags : [])
    )
  ]
}

/** What the new roles mean, without the sentences that hold already. `--long` has all of them. */
export function trustEffects(out: Output, before: Trust | null, next: Trust): readonly string[] {
  if (before === null || out.options.long) return explainTrust(next)
  // The expiry is among the changes.
  const known = explainTrust({ ...next, roles: before.roles, membership: before.membership })
  return explainTrust(next).filter((line) => !known.includes(line))
}

export function trustChanges(out: Output, before: Trust, next: Trust): string[] {
  const lines = [...memberChanges(out, before, next), ...thresholdChanges(before, next)]
  for (const feed of next.feeds) {
    if (!before.feeds.some((other) => equal(other, feed))) lines.push(`  + feed ${out.id(feed)}`)
  }
  for (const feed of before.feeds) {
    if (!next.feeds.some((other) => equal(other, feed))) lines.push(`  - feed ${out.id(feed)}`)
  }
  const addChange = (field: string, now: string | number, old: string | number): void => {
    if (now !== old) lines.push(`  ~ ${field} ${now}, was ${old}`)
  }
  addChange('epoch', next.epoch, before.epoch)
  if (next.epoch > before.epoch) {
    lines.push(`    releases of epoch ${before.epoch} and below become invalid; seq restarts`)
  }
  addChange('name', escapeText(next.name), escapeText(before.name))
  addChange('membership', next.membership, before.membership)
  addChange('access', next.access, before.access)
  addChange('releases', visibility(next), visibility(before))
  const details = (trust: Trust) => [...readerLines(out, trust), ...keptLines(out, trust)]
  const known = details(before)
  lines.push(...details(next).flatMap((line) => (known.includes(line) ? [] : `  + ${line}`)))
  addChange('gossip protocol', range(next), range(before))
  if (next.protoLow > before.protoLow) {
    lines.push(`    nodes on protocol ${next.protoLow - 1} or older get no updates until upgraded`)
  }
  addChange('expires', formatTime(next.expiresMs), formatTime(before.expiresMs))
  if (next.version > before.version + 1) {
    lines.push(`  ~ version jumps from ${before.version} to ${next.version}`)
  }
  return lines.length === 0 ? ['  only the dates change'] : lines
}

/** Lists unknown extensions. Tags below 128 are critical and make current nodes hold. */
export function extLines(ext: readonly Ext[], ...known: readonly number[]): string[] {
  return ext
    .filter(({ tag }) => !known.includes(tag))
    .map(({ tag, bytes }) => {
      const meaning =
        tag < 128 ? 'critical, current nodes will install nothing new' : 'current nodes ignore it'
      return `unknown field ${tag}, ${bytes.byteLength} bytes: ${meaning}`
    })
}

function visibility(trust: Trust): string {
  return isPrivate(trust) ? 'private' : 'public'
}

function readerLines(out: Output, trust: Trust): string[] {
  const members = trust.roles.flatMap((role) => role.members)
  return externalReadersOf(trust).map(({ signer, reader }) => {
    const label = members.find(({ key }) => equal(key, signer))?.label ?? out.id(signer)
    return `${escapeText(label)} decrypts with key ${out.id(reader)}`
  })
}

function keptLines(out: Output, trust: Trust): string[] {
  const invitesLines = rotatedKeysOf(trust).map(({ enrol, isPlanned, invites }) => {
    const kept = invites.map(({ invite, revoked }) =>
      revoked.length === 0 ? out.id(invite) : `${out.id(invite)} (${revoked.length} revoked)`
    )
    const key = `former key ${out.id(enrol)}${isPlanned ? ', rotated as planned' : ''}`
    return `keeps the invites of ${key}: ${kept.join(', ') || 'none'}`
  })
  const { entries, claims, dropped } = keptRevocationsOf(trust)
  const count = splitList(entries).length + claims.length
  return [
    ...invitesLines,
    ...(count > 0 ? [`keeps ${pluralize(count, 'revocation')} that former keys signed`] : []),
    ...dropped.map((key) => `ends the revocations of former key ${out.id(key)}`)
  ]
}

function memberChanges(out: Output, before: Trust, next: Trust): string[] {
  const [old, now] = [assignments(out, before), assignments(out, next)]
  const added = [...now].filter(([id]) => !old.has(id)).map(([, text]) => `  + ${text}`)
  const removed = [...old].filter(([id]) => !now.has(id)).map(([, text]) => `  - ${text}`)
  return [...added, ...removed]
}

/** Indexes role members. A changed anchor or organisation counts as a different member. */
function assignments(out: Output, { roles }: Trust): Map<string, string> {
  return new Map(
    roles.flatMap(({ role, members }) =>
      members.map((member): [string, string] => {
        const { key, draw, organisation } = member
        const anchor = draw === null ? '' : `${toHex(draw.root)} ${draw.first}`
        const text = `${roleName(role)}=${memberText(out, member)}`
        return [`${role} ${toHex(key)} ${anchor} ${organisation ?? ''}`, text]
      })
    )
  )
}

function thresholdChanges(before: Trust, next: Trust): string[] {
  const roles = new Map(before.roles.map((role) => [role.role, role]))
  const changed = next.roles.filter((role) => need(roles.get(role.role)) !== need(role))
  const removed = before.roles.filter(
    ({ role }) => !next.roles.some((other) => other.role === role)
  )
  return [
    ...changed.map((role) => {
      return `  ~ ${roleName(role.role)} needs ${need(role)}, was ${need(roles.get(role.role))}`
    }),
    ...removed.map(({ role }) => `  ~ role ${roleName(role)} removed`)
  ]
}

function range({ protoLow, protoHigh }: Trust): string {
  return `${protoLow} to ${protoHigh}`
}

function need(role: Role | undefined): string {
  return role === undefined ? 'none' : `${role.threshold} of ${role.members.length}`
}

function memberText(out: Output, { label, key, organisation, draw }: Member): string {
  const of = organisation === null ? '' : ` for ${escapeText(organisation)}`
  const anchor = draw === null ? '' : ` anchor ${out.id(draw.root)}`
  return `${escapeText(label)} ${out.id(key)}${of}${anchor}`
}
