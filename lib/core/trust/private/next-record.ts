/**
 * Builds the next key record, which gives the secret of the group key (for private releases) to each signer
 * and to each invite's unrevoked slots (one per node). It creates a new group key unless the author's own
 * record is still valid, and passes on earlier keys. The author is an enroller, who may issue invites.
 */

import { alloc, equal, toHex, type Bytes } from '../../base/bytes.ts'
import { OtaError, orNull } from '../../base/errors.ts'
import type { Random } from '../../base/ports.ts'
import {
  channelSeedsMax,
  earlierGroupsMax,
  encodeKeyPart,
  encodeKeyRecord,
  inviteChannelsOf,
  keyPartBytes,
  keyPartsMax,
  keyPartType,
  recordBytesMax,
  withChannelKeys,
  withIssueVersions,
  type KeyPart,
  type KeyRecord
} from '../../records/authority/key-record.ts'
import { retirementOf } from '../../records/authority/control.ts'
import { envelopeOf } from '../../records/authority/privacy.ts'
import { encodeCanonical, type Statement } from '../../records/authority/statement.ts'
import type { InviteFile } from '../../records/signer-exchange.ts'
import { hash } from '../hash.ts'
import { keptInvitesOf } from '../revocations.ts'
import { wipe } from '../secretbox.ts'
import type { KnownRelease } from '../state/known-statement.ts'
import type { TrustState } from '../state/trust-state.ts'
import { toShortZ32 } from '../z32.ts'
import { boxPairFromSeed, type BoxPair } from './box.ts'
import {
  currentGroup,
  listedInvites,
  revokedSlots,
  rootlessInvites,
  type Revocation
} from './current-group.ts'
import { issueVersions } from './exposed-invites.ts'
import { heldRecords, type HeldRecord } from './held-records.ts'
import { deriveSlotKeys, treeSeedOf } from './key-tree.ts'
import { readerKeys, readerRoles, signerRoles } from './readers.ts'
import {
  openGroupSecrets,
  openInvites,
  sealRecord,
  type InviteSecret,
  type ReaderSecret
} from './record-boxes.ts'
import { allChanges } from '../state/variable-changes.ts'
import { channelPair, limitedInvites, openChannelKeys, sealChannelKeys } from './channel-boxes.ts'

/** This many newest group keys are kept even if no known release uses them, as one may still arrive. */
const recentGroups = 16
const channelKeysShareMax = 0.95
/** Above this many invites, further ones get only the boxes that they must have, so that the record fits. */
export const rootlessInvitesMax = 512

export interface RecordChange {
  /** The enrol key that will sign, and its reader key. */
  readonly author: Bytes
  readonly reader: BoxPair
  /** The reader keys of the enrol keys that it replaces. */
  readonly formerReaders?: readonly BoxPair[]
  readonly added: readonly InviteFile[]
  readonly revoked: readonly Revocation[]
  readonly nowMs: number
}

export interface NextRecord {
  readonly record: KeyRecord
  /** Unsigned. */
  readonly parts: readonly Statement[]
  /** Whether it replaces the group key. */
  readonly isRotated: boolean
}

/** Throws `NO_KEY` if the author cannot read an invite's seed, and `OVER_LIMIT`. */
export function nextRecord(
  trustState: TrustState,
  change: RecordChange,
  random: Random
): NextRecord {
  const { network, trust } = trustState
  if (trust === null) throw new OtaError('TRUST_GAP', 'no trust has been received yet')
  const { author, reader, formerReaders = [], added, nowMs } = change
  const held = heldRecords(trustState)
  const inForce = held.filter(({ isInForce }) => isInForce)
  const current = currentGroup(trustState, change.revoked)
  // Keep the group key only if this author wrote the record: only then is every holder known to be listed.
  const isKept = current.tag === 'usable' && equal(current.author, author)
  const [kept] = isKept ? openGroupSecrets(current.record, reader) : []
  const secret = kept ?? random.fill(alloc(32))
  const known = held
    .flatMap(({ read }) => read() ?? [])
    .flatMap((record) => {
      const readers = [reader, ...formerReaders, ...slotReaders(record, added)]
      return readers.flatMap((one) => openGroupSecrets(record, one))
    })
    .filter((other) => !equal(other, secret))
  const invites = liveInvites(trustState, held, change)
  const rootless = rootlessInvites(held)
  const content = {
    secret,
    earlier: selectEarlier(trustState, known),
    signers: readerKeys(trust.body, readerRoles),
    enrollers: readerKeys(trust.body, ['enrol']),
    invites,
    keepsRoot: (invite: Bytes) =>
      invites.length > rootlessInvitesMax && !rootless.has(toHex(invite))
  }
  const senderSeed = random.fill(alloc(32))
  const sealed = addChannelKeys(trustState, change, {
    record: sealRecord(content, senderSeed),
    invites: content.invites,
    sender: boxPairFromSeed(senderSeed),
    freshSeed: random.fill(alloc(32))
  })
  const versionOf = issueVersions(trustState)
  const versions = content.invites.map(({ invite }) =>
    versionOf(invite, added.find((file) => equal(file.invite.invite, invite))?.join.version)
  )
  // These versions show which invites a removed enroller knew. Under the first trust none has been removed.
  const record = trust.body.version === 1 ? sealed : withIssueVersions(sealed, versions)
  const treeSeeds = content.invites.map(({ treeSeed }) => treeSeed)
  for (const bytes of [senderSeed, secret, ...known, ...treeSeeds]) wipe(bytes)
  const head = { trustVersion: trust.body.version, trustId: trust.id, issuedMs: nowMs }
  const generation = (inForce[0]?.generation ?? 0) + 1
  const parts = toParts(network, { head, author, generation }, record)
  return { record, parts, isRotated: kept === undefined }
}

interface SealedRecord {
  readonly record: KeyRecord
  readonly invites: readonly InviteSecret[]
  readonly sender: BoxPair
  readonly freshSeed: Bytes
}

/** Passes the seeds of the channel keys on: the first, and any other that a change of variables uses. */
function addChannelKeys(
  trustState: TrustState,
  { reader, formerReaders = [], added }: RecordChange,
  { record, invites, sender, freshSeed }: SealedRecord
): KeyRecord {
  const held = heldRecords(trustState).flatMap(({ read }) => read() ?? [])
  const opened = held
    .flatMap((one) =>
      [reader, ...formerReaders, ...slotReaders(one, added)].map((key) => openChannelKeys(one, key))
    )
    .flatMap(({ secrets, areSeeds }) => (areSeeds ? secrets : []))
  const changes = allChanges(trustState)
  const isUsed = (seed: Bytes): boolean =>
    changes.some(({ body }) => equal(channelPair(seed, body.channel).key, body.channelKey))
  const known = [...new Map(opened.map((seed) => [toHex(seed), seed])).values()]
  const seeds = known.filter((seed, index) => index === 0 || isUsed(seed)).slice(0, channelSeedsMax)
  const limited = limitedInvites(held)
  for (const { invite } of added) limited.set(toHex(invite.invite), inviteChannelsOf(invite))
  const content = {
    seeds: seeds.length > 0 ? seeds : [freshSeed],
    signers: trustState.trust === null ? [] : readerKeys(trustState.trust.body, signerRoles),
    invites,
    channelsOf: (invite: Bytes) => limited.get(toHex(invite)) ?? []
  }
  const extended = withChannelKeys(record, sealChannelKeys(content, sender))
  for (const bytes of [sender.secret, freshSeed, ...opened]) wipe(bytes)
  // A network that has no use for them must not outgrow its record because of them.
  const isNeeded = changes.length > 0 || [...limited.values()].some(({ length }) => length > 0)
  const isLarge = encodeKeyRecord(extended).byteLength > recordBytesMax * channelKeysShareMax
  return isLarge && !isNeeded ? record : extended
}

/** Finds the tree seed of each invite. A kept invite without one is left out until it is supplied. */
function liveInvites(
  trustState: TrustState,
  held: readonly HeldRecord[],
  { reader, formerReaders = [], added, revoked: planned }: RecordChange
): readonly InviteSecret[] {
  const kept = new Set(keptInvitesOf(trustState.trust?.body).map(({ invite }) => toHex(invite)))
  const opened = (isInForce: boolean): readonly InviteSecret[] =>
    held
      .flatMap((record) => (record.isInForce === isInForce ? (record.read() ?? []) : []))
      .flatMap((record) => [reader, ...formerReaders].flatMap((pair) => openInvites(record, pair)))
      .filter(({ invite }) => isInForce || kept.has(toHex(invite)))
  const files = added.map(({ invite: { invite, enrol, slots }, seed }) => {
    return { invite, enrol, slots, revoked: [], treeSeed: treeSeedOf(seed) }
  })
  const listed = new Map(listedInvites(trustState, planned).map((one) => [toHex(one.invite), one]))
  const live = new Map<string, InviteSecret>()
  for (const entry of [...files, ...opened(true), ...opened(false)]) {
    const name = toHex(entry.invite)
    const known = { ...entry, revoked: listed.get(name)?.revoked ?? [] }
    const revoked = live.has(name) ? null : revokedSlots(trustState, known, planned)
    if (revoked !== null) live.set(name, { ...entry, revoked })
  }
  for (const { invite } of held.flatMap((one) => (one.isInForce && one.read()?.invites) || [])) {
    if (live.has(toHex(invite)) || !listed.has(toHex(invite))) continue
    throw new OtaError('NO_KEY', `this key is newer than invite ${toShortZ32(invite)}`, {
      hint: 'an earlier enroller runs "ota-publish rekey", or you do with the invite file'
    })
  }
  return [...live.values()]
}

/** The keys of a slot of each given invite that `record` includes. */
function slotReaders(record: KeyRecord, files: readonly InviteFile[]): readonly ReaderSecret[] {
  return files.flatMap((file) => {
    const entry = record.invites.find(({ invite }) => equal(invite, file.invite.invite))
    if (entry === undefined) return []
    const revoked = new Set(entry.revoked)
    let slot = 0
    while (revoked.has(slot)) slot++
    return deriveSlotKeys(file, slot)
  })
}

/** Whether `readers` cannot open some invite, release or variable, so that a replaced key is needed too. */
export function needsFormerReader(trustState: TrustState, readers: readonly BoxPair[]): boolean {
  const records = heldRecords(trustState).flatMap(({ read }) => read() ?? [])
  const secrets = records.flatMap((one) => readers.flatMap((pair) => openGroupSecrets(one, pair)))
  const seeds = records.flatMap((one) => readers.flatMap((pair) => openInvites(one, pair)))
  const opened = new Set([
    ...secrets.map((secret) => toHex(boxPairFromSeed(secret).key)),
    ...seeds.map(({ invite }) => toHex(invite))
  ])
  const invites = listedInvites(trustState).map(({ invite }) => toHex(invite))
  const variables = allChanges(trustState).map(({ body }) => toHex(body.group))
  return [...invites, ...variables, ...trustState.releases.flatMap(groupOf)].some(
    (name) => !opened.has(name)
  )
}

/** `secrets` are newest first. */
function selectEarlier(trustState: TrustState, secrets: readonly Bytes[]): readonly Bytes[] {
  const { controls, releases } = trustState
  const retired = new Set(controls.flatMap(({ body }) => retirementOf(body)?.channel ?? []))
  for (const { body } of releases) retired.delete(body.channel)
  const variables = allChanges(trustState).map(({ body }) => ({
    group: toHex(body.group),
    isRetired: retired.has(body.channel)
  }))
  const byGroup = new Map(secrets.map((secret) => [toHex(boxPairFromSeed(secret).key), secret]))
  const kept = keptGroups([...byGroup.keys()], variables, releases.flatMap(groupOf))
  return [...byGroup].filter(([group]) => kept.has(group)).map(([, secret]) => secret)
}

/**
 * Keeps the newest groups, and those that variables and held releases use. `groups` are newest first.
 * If there are too many, variables come first, since they can be far older than any release that is
 * still needed. The variables of retired channels come last.
 */
export function keptGroups(
  groups: readonly string[],
  variables: readonly { readonly group: string; readonly isRetired: boolean }[],
  ofReleases: readonly string[]
): ReadonlySet<string> {
  const ranks = [
    variables.filter(({ isRetired }) => !isRetired).map(({ group }) => group),
    [...groups.slice(0, recentGroups), ...ofReleases],
    variables.map(({ group }) => group)
  ]
  const wanted = new Set(ranks.flatMap((rank) => groups.filter((group) => rank.includes(group))))
  return new Set([...wanted].slice(0, earlierGroupsMax))
}

/** A malformed envelope must not prevent a revocation. */
function groupOf({ body }: KnownRelease): readonly string[] {
  const envelope = orNull(() => envelopeOf(body))
  return envelope === null ? [] : [toHex(envelope.group)]
}

function toParts(
  network: Bytes,
  fields: Pick<KeyPart, 'head' | 'author' | 'generation'>,
  record: KeyRecord
): readonly Statement[] {
  const whole = encodeKeyRecord(record)
  const digest = hash([whole])
  const count = Math.ceil(whole.byteLength / keyPartBytes)
  if (count > keyPartsMax) {
    throw new OtaError('OVER_LIMIT', `the key record would have ${whole.byteLength} bytes`, {
      hint: 'revoke unused invites, or replace one with many revoked slots: ota-publish revoke OLD --move-to new.invite'
    })
  }
  return Array.from({ length: count }, (_, index) => {
    const bytes = whole.subarray(index * keyPartBytes, (index + 1) * keyPartBytes)
    const body = encodeKeyPart({ ...fields, digest, index, count, bytes })
    const canonical = encodeCanonical(network, keyPartType, body)
    return { network, type: keyPartType, body, canonical, entries: [] }
  })
}
