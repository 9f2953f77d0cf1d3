/** Drafts a network's first trust, and validates and describes trust thresholds. */
import { toHex, equal, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { DAY } from '../../core/base/units.ts'
import { ROLE, type Member, type Role, type RoleName } from '../../core/records/authority/roles.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import { wireVersions } from '../../core/records/frames/connection.ts'
import type { Card } from '../../core/records/signer-exchange.ts'
import { escapeText, pluralize } from '../../core/base/format-text.ts'
import { roleMembers, trustKeys } from '../../core/trust/state/quorum.ts'
import {
  externalReadersOf,
  isPrivate,
  privacyExtension,
  privacyTag
} from '../../core/records/authority/privacy.ts'
import { createDraft, type Draft } from './request.ts'
import { feedsMax } from '../../core/base/limits.ts'
import { withFeedOwners } from '../../core/records/authority/trust-extensions.ts'

/** A party that builds from source and attests the result. */
export interface Builder {
  readonly organisation: string
  readonly card: Card
}

/** Options of `init`. Null thresholds default to a majority, or 1 for brake. */
export interface InitialTrustOptions {
  readonly name: string
  readonly cards: readonly Card[]
  readonly root: number | null
  readonly release: number | null
  readonly brake: number | null
  readonly enrollers: readonly Card[]
  readonly drawSigners: readonly Card[]
  /** Online keys that announce the latest state. */
  readonly beacons: readonly Card[]
  readonly builders: readonly Builder[]
  /** Organisations that must attest a release; null: one, if there is any builder. */
  readonly attest: number | null
  readonly membership: 'open' | 'enrolled'
  readonly access: 'any' | 'members'
  readonly isPrivate?: boolean
  readonly expiresMs: number
  readonly allowSplit: boolean
  readonly nowMs: number
}

/**
 * Drafts the first trust, which every listed key must sign. Throws `USAGE` for unreachable
 * thresholds, `SPLIT_QUORUM` if disjoint groups can meet the root or release threshold, and
 * `BAD_TRUST` for a key with two labels.
 */
export function draftInitialTrust(options: InitialTrustOptions): Draft {
  const { cards, nowMs } = options
  const members = cards.map(memberOf)
  const majority = Math.floor(cards.length / 2) + 1
  const roles: Role[] = [
    { role: ROLE.root, threshold: options.root ?? majority, members },
    { role: ROLE.release, threshold: options.release ?? majority, members },
    { role: ROLE.brake, threshold: options.brake ?? 1, members }
  ]
  roles.push(...optionalRoles(options))
  const trust: Trust = {
    name: options.name,
    version: 1,
    epoch: 1,
    issuedMs: nowMs,
    expiresMs: nowMs + options.expiresMs,
    roles,
    membership: options.membership,
    access: options.access,
    feeds: feedsOf(cards),
    protoLow: wireVersions.low,
    protoHigh: wireVersions.high,
    ext: []
  }
  checkThresholds(trust, options.allowSplit)
  const readers = [...cards, ...options.enrollers, ...options.builders.map(({ card }) => card)]
  return createDraft(null, {
    tag: 'trust',
    trust: withFeedOwners(withPrivacy(trust, options.isPrivate === true, readers), cards)
  })
}

/** Builds the optional roles that have members. */
function optionalRoles(options: InitialTrustOptions): readonly Role[] {
  const { beacons, drawSigners, builders, enrollers } = options
  if (builders.length === 0 && options.attest !== null) {
    throw new OtaError('USAGE', '--attest needs builders', {
      hint: 'add them with --builder ORG=CARD'
    })
  }
  const all: readonly Role[] = [
    { role: ROLE.beacon, threshold: 1, members: beacons.map(memberOf) },
    { role: ROLE.draw, threshold: 1, members: drawSigners.map(drawSignerOf) },
    { role: ROLE.build, threshold: options.attest ?? 1, members: builders.map(builderOf) },
    { role: ROLE.enrol, threshold: 1, members: enrollers.map(memberOf) }
  ]
  return all.filter(({ members }) => members.length > 0)
}

/**
 * Rejects unreachable thresholds, and those that disjoint groups can meet unless the signers have
 * accepted that for the same threshold in the trust `before`.
 */
export function checkThresholds(
  trust: Trust,
  allowSplit: boolean,
  before: Trust | null = null
): void {
  const flag = (role: string): string => (before === null ? `--${role} ` : `--need ${role}=`)
  checkUniqueLabels(trust)
  for (const name of ['root', 'release', 'brake'] as const) {
    const { need, size } = quorumOf(trust, name)
    if (need < 1 || need > size) {
      throw new OtaError('USAGE', `role ${name} needs ${need} of ${size} keys`, {
        hint:
          size === 0 ? `role ${name} needs a key` : `use ${flag(name)}K with K from 1 to ${size}`
      })
    }
    const earlier = before && quorumOf(before, name)
    const isAccepted = earlier !== null && earlier.need * 2 <= earlier.size && need >= earlier.need
    if (name === 'brake' || need * 2 > size || allowSplit || isAccepted) continue
    throw new OtaError(
      'SPLIT_QUORUM',
      `role ${name} needs ${need} of ${size}: two groups without a common signer could sign twice`,
      {
        hint: `use at least ${Math.floor(size / 2) + 1}, or pass --allow-split${need === 1 ? ' to let each key sign alone' : ''}`,
        facts: { role: name, need, size }
      }
    )
  }
}

/** Commands identify signers by label, so labels must be unique. */
function checkUniqueLabels({ roles }: Trust): void {
  const keys = new Map<string, string>()
  for (const { key, label } of roles.flatMap(({ members }) => members)) {
    const hex = toHex(key)
    if ((keys.get(label) ?? hex) !== hex) {
      throw new OtaError('USAGE', `two keys have the label "${label}"`, {
        hint: 'recreate one of them with a unique label: ota-publish keys new --label L'
      })
    }
    keys.set(label, hex)
  }
}

/** Summarises permissions and tolerance of key loss for `init` and `trust show`. */
export function explainTrust(trust: Trust): readonly string[] {
  const [root, release] = [quorumOf(trust, 'root'), quorumOf(trust, 'release')]
  const days = Math.floor((trust.expiresMs - trust.issuedMs) / DAY)
  const renewalDay = Math.max(0, days - 60)
  const sentences = [
    `${anyOf(root)} may change keys`,
    `${anyOf(release)} may release`,
    `${anyOf(quorumOf(trust, 'brake'))} may brake for a day`,
    describeEnrolment(trust)
  ]
  const risks = [
    describeKeyLoss(release, root),
    ...describeAttestation(trust),
    ...describeBeacons(trust)
  ]
  return [
    sentences.join(', '),
    risks.join('; '),
    `trust ${trust.version} expires in ${days} days, re-sign from day ${renewalDay}`
  ]
}

/** Warns about roles that have one key or cannot survive losing one. */
export function trustWarnings(trust: Trust): readonly string[] {
  const warnings: string[] = []
  for (const name of ['root', 'release'] as const) {
    const { need, size } = quorumOf(trust, name)
    if (size === 1) warnings.push(`role ${name} has a single key: its holder can sign alone`)
    else if (need === size) {
      warnings.push(`role ${name} needs all ${size} keys: losing one disables it permanently`)
    }
  }
  return warnings
}

export function memberOf(card: Card): Member {
  return { key: card.key, label: card.label, draw: null, organisation: null }
}

/** An organisation counts once, however many builder keys it has. */
export function builderOf({ organisation, card }: Builder): Member {
  return { ...memberOf(card), organisation }
}

export function drawSignerOf(card: Card): Member {
  if (card.draw === null) {
    throw new OtaError('USAGE', `the card of "${card.label}" has no draw root`)
  }
  return { ...memberOf(card), draw: card.draw }
}

function describeEnrolment(trust: Trust): string {
  if (trust.membership === 'open') return 'anyone may join'
  const enrollers = roleMembers(trust, 'enrol')
  const labels = enrollers.map(({ label }) => label).join(' or ')
  return `${labels} ${enrollers.length === 1 ? 'invites' : 'invite'}`
}

function describeAttestation(trust: Trust): readonly string[] {
  const build = trust.roles.find(({ role }) => role === ROLE.build)
  if (build === undefined) return []
  const all = new Set(build.members.map(({ organisation }) => organisation)).size
  return [`${build.threshold} of ${pluralize(all, 'organisation')} must attest`]
}

function describeBeacons(trust: Trust): readonly string[] {
  const beacon = trust.roles.find(({ role }) => role === ROLE.beacon)
  if (beacon === undefined) return []
  const { threshold, members } = beacon
  return [`upgrades need ${threshold} of ${pluralize(members.length, 'beacon')} to be running`]
}

type Quorum = { readonly need: number; readonly size: number }

const anyOf = ({ need, size }: Quorum): string => `any ${need} of ${size}`

function quorumOf(trust: Trust, name: RoleName): Quorum {
  const role = trust.roles.find((entry) => entry.role === ROLE[name])
  return { need: role?.threshold ?? 0, size: role?.members.length ?? 0 }
}

function describeKeyLoss(release: Quorum, root: Quorum): string {
  return `releasing ${describeSpareKeys(release)}, and changing keys ${describeSpareKeys(root)}`
}

function describeSpareKeys({ size, need }: Quorum): string {
  if (size === need) return 'needs every one of its keys'
  return `survives the loss of ${pluralize(size - need, 'key')}`
}

/** Names those of the signers whose feed the trust does not list. Null if there are none. */
export function describeMissingFeeds(trust: Trust, cards: readonly Card[]): string | null {
  const without = cards.filter(({ feed }) => !trust.feeds.some((listed) => equal(listed, feed)))
  const labels = [...new Set(without.map(({ label }) => escapeText(label)))]
  if (labels.length === 0) return null
  const cause = trust.feeds.length < feedsMax ? '' : `, since a trust lists at most ${feedsMax}`
  return `${labels.join(', ')} ${labels.length === 1 ? 'gets' : 'get'} no feed${cause}; only "sign --append" needs one`
}

/** Returns the first four distinct feeds; any one is enough to publish. */
function feedsOf(cards: readonly Card[]): readonly Bytes[] {
  const feeds = new Map(cards.map(({ feed }) => [toHex(feed), feed]))
  return [...feeds.values()].slice(0, feedsMax)
}

/**
 * Makes a drafted trust private if it is asked to be or already is, and lists the reader keys on
 * `cards`. Those of removed signers are dropped.
 */
export function withPrivacy(trust: Trust, isWanted: boolean, cards: readonly Card[]): Trust {
  if (!isWanted && !isPrivate(trust)) return trust
  if (trust.membership === 'open') {
    throw new OtaError('USAGE', 'an open network cannot be private', {
      hint: 'nodes get their keys from an invite'
    })
  }
  const given = cards.flatMap(({ key, reader }) => (reader ? [{ signer: key, reader }] : []))
  const all = [...given, ...externalReadersOf(trust)]
  const readers = trustKeys(trust).flatMap(
    (key) => all.find(({ signer }) => equal(signer, key)) ?? []
  )
  const others = trust.ext.filter(({ tag }) => tag !== privacyTag)
  return { ...trust, ext: [...others, privacyExtension(readers)] }
}
