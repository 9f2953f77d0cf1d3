/** Creates, records and reads invite files. */
import { alloc, concat, fromText, toText, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { membershipBytesMax } from '../../core/base/limits.ts'
import type { Disk } from '../../core/base/ports.ts'
import {
  decodeInvite,
  encodeCertificate,
  encodeInvite,
  type Invite,
  type InviteFields,
  type Label
} from '../../core/records/authority/membership.ts'
import {
  addressesExtensions,
  inviteAddressesMax,
  type InviteAddresses
} from '../../core/records/authority/invite-addresses.ts'
import type { Ext } from '../../core/records/codec/collections.ts'
import { decodeInviteFile, encodeInviteFile } from '../../core/records/signer-exchange.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { hasKey } from '../../core/trust/state/quorum.ts'
import { keyPairFromSeed } from '../../core/trust/keys.ts'
import { fromZ32, toZ32 } from '../../core/trust/z32.ts'
import { wipe } from '../../core/trust/secretbox.ts'
import { currentTrust } from './control.ts'
import type { PublisherContext } from '../context.ts'
import type { SigningKey } from '../keys/key-store.ts'
import { toLine } from '../../core/trust/z32-file.ts'
import { normalizeLine } from '../../core/base/user-text.ts'
import { readFileOfKind } from '../keys/card.ts'
import { inviteChannelsExtension } from '../../core/records/authority/key-record.ts'

const LABELS_MAX = 16
const SIGNATURE_BYTES = 64
/** A tag and a length. */
const EXTENSION_HEADER_BYTES = 4

export interface InviteOptions {
  /** 1 to 65,535: how many nodes may join with it. */
  readonly slots: number
  readonly labels: readonly Label[]
  /** Deadline for issuing certificates; 0 means none. */
  readonly notAfterMs: number
  readonly nowMs: number
  /** Weight of each node, 1 to 65,535. Defaults to 1. */
  readonly weight?: number
  /** Whether its nodes may vote on releases. Defaults to false. */
  readonly mayVote?: boolean
  /** The channels whose variables its nodes can read. Defaults to all. */
  readonly channels?: readonly string[]
  /** Those that do not fit are left out. */
  readonly addresses?: InviteAddresses | undefined
}

/**
 * Creates an invite with a new key pair and the latest checkpoint. The file is secret, since it
 * grants membership. Throws `BAD_KEY` if the key lacks the enrol role.
 */
export async function makeInvite(
  publisher: PublisherContext,
  trustState: TrustState,
  { key, options }: { readonly key: SigningKey; readonly options: InviteOptions }
): Promise<Bytes> {
  const trust = currentTrust(trustState)
  if (trust.body.membership === 'open') {
    throw new OtaError('USAGE', `${trust.body.name} is an open network and needs no invites`)
  }
  if (!hasKey(trust.body, 'enrol', key.key)) {
    throw new OtaError('BAD_KEY', `"${key.label}" may not invite`, {
      hint: 'use a key with the enrol role: see ota-publish trust show'
    })
  }
  checkLabels(options.labels)
  if (options.notAfterMs !== 0 && options.notAfterMs <= options.nowMs) {
    throw new OtaError('USAGE', 'the invite would expire immediately', {
      hint: 'pass a duration from now, such as --until 14d'
    })
  }
  const seed = publisher.random.fill(alloc(32))
  const pair = keyPairFromSeed(seed)
  try {
    const fields = {
      network: trustState.network,
      invite: pair.key,
      issuedMs: options.nowMs,
      notAfterMs: options.notAfterMs,
      slots: options.slots,
      weight: options.weight ?? 1,
      rights: options.mayVote === true ? 1 : 0,
      labels: options.labels,
      enrol: key.key,
      ext: inviteChannelsExtension(options.channels ?? [])
    }
    const ext = [...fields.ext, ...fitAddresses(options.addresses, spareBytes(fields))]
    const canonical = encodeInvite({ ...fields, ext })
    const invite = decodeInvite(concat([canonical, await key.sign(canonical)]))
    const join = { version: trust.body.version, trustId: trust.id }
    return encodeInviteFile({ invite, seed, join })
  } finally {
    wipe(seed)
    wipe(pair.secret)
  }
}

/**
 * Writes a new owner-only file, which git ignores. The invite is recorded in the home first, so it can be revoked
 * after the file is lost.
 */
export async function writeInvite(
  publisher: PublisherContext,
  path: string,
  file: Bytes
): Promise<void> {
  await refuseExisting(publisher, path)
  const { invite } = decodeInviteFile(file)
  const line = `${toZ32(invite.network)} ${toZ32(invite.invite)} ${invite.slots}\n`
  await publisher.disk.append(invitesPath(publisher), fromText(line))
  await publisher.disk.create(path, toLine(file), 0o600)
  await (await import('../pack/git.ts')).keepOutOfGit(publisher.disk, path)
}

export async function refuseExisting({ disk }: PublisherContext, path: string): Promise<void> {
  if ((await disk.stat(path)) === null) return
  throw new OtaError('USAGE', `${path} already exists`, { hint: 'choose another file with -o' })
}

/** Lists the invites of a network that this home has issued, oldest first. */
export async function listIssuedInvites(
  publisher: PublisherContext,
  network: Bytes
): Promise<readonly Pick<Invite, 'invite' | 'slots'>[]> {
  const bytes = await publisher.disk.read(invitesPath(publisher))
  const lines = bytes === null ? [] : toText(bytes).split('\n')
  const own = toZ32(network)
  return lines.flatMap((line) => {
    const [, id, invite = '', slots] = /^(\w{52}) (\w{52}) (\d+)$/.exec(line) ?? []
    return id === own ? [{ invite: fromZ32(invite), slots: Number(slots) }] : []
  })
}

/** Reads an invite file and discards its secret. Throws `WRONG_TYPE` for other files. */
export async function readInvite(disk: Disk, path: string): Promise<Invite> {
  const { invite, seed } = decodeInviteFile(await readFileOfKind(disk, 'invite', path))
  wipe(seed)
  return invite
}

function invitesPath({ paths }: PublisherContext): string {
  return `${paths.home}/invites`
}

function checkLabels(labels: readonly Label[]): void {
  if (labels.length > LABELS_MAX) {
    throw new OtaError('USAGE', `${labels.length} labels, an invite has at most ${LABELS_MAX}`)
  }
  const names = labels.map(({ name }) => name)
  const duplicate = names.find((name, index) => names.indexOf(name) !== index)
  if (duplicate === undefined) return
  throw new OtaError('USAGE', `label "${duplicate}" is given twice`, {
    hint: 'a node has one value per label: create a separate invite for each value'
  })
}

/**
 * The room left in a membership. Invite and certificate are sent together, so an oversized invite
 * would fail when a node joins.
 */
function spareBytes(fields: InviteFields): number {
  const certificate = encodeCertificate({ ...fields, slot: fields.slots - 1, node: fields.invite })
  const size = encodeInvite(fields).byteLength + certificate.byteLength + 2 * SIGNATURE_BYTES
  if (size <= membershipBytesMax) return membershipBytesMax - size
  throw new OtaError('OVER_LIMIT', `the labels increase the membership size to ${size} bytes`, {
    hint: `use fewer or shorter labels: the limit is ${membershipBytesMax} bytes`,
    facts: { have: size, max: membershipBytesMax }
  })
}

/** Shortens the longer of the two lists until the extensions fit. */
function fitAddresses(addresses: InviteAddresses | undefined, bytesMax: number): readonly Ext[] {
  if (addresses === undefined) return []
  const peers = addresses.peers.slice(0, inviteAddressesMax)
  const bootstrap = addresses.bootstrap?.slice(0, inviteAddressesMax) ?? null
  for (;;) {
    const extensions = addressesExtensions({ peers, bootstrap })
    const sizes = extensions.map(({ bytes }) => bytes.byteLength + EXTENSION_HEADER_BYTES)
    if (sizes.reduce((sum, size) => sum + size) <= bytesMax) return extensions
    const longer = bootstrap !== null && bootstrap.length > peers.length ? bootstrap : peers
    if (longer.pop() === undefined) return []
  }
}

/** Reads `K=V`; throws `USAGE` for any other text. */
export function parseLabel(text: string): Label {
  const at = text.indexOf('=')
  const name = text.slice(0, at)
  const value = normalizeLine(text.slice(at + 1))
  const isName = at > 0 && /^[a-z0-9][a-z0-9.-]{0,31}$/.test(name)
  const isText = /^[^\p{Cc}]*$/u.test(value)
  if (isName && isText && fromText(value).byteLength <= 64) return { name, value }
  throw new OtaError('USAGE', `"${text}" is not a valid label`, {
    hint: 'expected NAME=VALUE, such as operator=demo: a lower-case name and at most 64 bytes'
  })
}
