/**
 * The unencrypted key with which a signer's home connects to a members-only network, and finds and
 * offers requests. It can sign no statement and decrypt nothing.
 */
import { alloc, concat, equal, type Bytes } from '../../core/base/bytes.ts'
import { orNull } from '../../core/base/errors.ts'
import {
  decodeMembership,
  encodeCertificate,
  encodeInvite,
  encodeMembership,
  type Invite
} from '../../core/records/authority/membership.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import { delegationInput } from '../../core/records/frames/signing.ts'
import { verifyDelegation, type Delegate } from '../../core/trust/delegation.ts'
import { keyPairFromSeed, sign } from '../../core/trust/keys.ts'
import { wipe } from '../../core/trust/secretbox.ts'
import { hasKey } from '../../core/trust/state/quorum.ts'
import { readLineFile, toLine } from '../../core/trust/z32-file.ts'
import type { PublisherContext } from '../context.ts'
import type { KeyInfo } from './key-codec.ts'

const seedBytes = 32
/** An invite's extension, not critical: its one slot is a signer's delegate, and not a node. */
const signerInviteTag = 131

type Signer = Pick<KeyInfo, 'label' | 'key'>
type OpenSigner = Signer & { readonly sign: (message: Bytes) => Promise<Bytes> }

/** What a delegate has on disk, and in an exported key. Either part can be empty. */
export interface DelegateFiles {
  readonly delegate: Bytes
  readonly membership: Bytes
}

export function isSignerInvite({ ext }: Invite): boolean {
  return ext.some(({ tag }) => tag === signerInviteTag)
}

export async function readDelegateFiles(
  { disk, paths }: PublisherContext,
  { label }: Signer
): Promise<DelegateFiles> {
  const read = async (kind: keyof DelegateFiles): Promise<Bytes> =>
    (await orNull(() => readLineFile(disk, `${paths.keys}/${label}.${kind}`))) ?? alloc(0)
  return { delegate: await read('delegate'), membership: await read('membership') }
}

export async function writeDelegateFiles(
  { disk, paths }: PublisherContext,
  { label }: Signer,
  files: Partial<DelegateFiles>
): Promise<void> {
  for (const [kind, bytes] of Object.entries(files)) {
    const path = `${paths.keys}/${label}.${kind}`
    await disk.remove(path)
    if (bytes.byteLength > 0) await disk.create(path, toLine(bytes), 0o600)
  }
}

/** Null if the file is missing, damaged or of another key. */
export async function readDelegate(
  publisher: PublisherContext,
  signer: Signer
): Promise<Delegate | null> {
  const files = await readDelegateFiles(publisher, signer)
  if (files.delegate.byteLength < seedBytes) return null
  const pair = keyPairFromSeed(files.delegate.subarray(0, seedBytes))
  const signature = files.delegate.subarray(seedBytes)
  const delegation = { signer: signer.key, delegate: pair.key, signature }
  if (!verifyDelegation(delegation)) return null
  const stored = orNull(() => decodeMembership(files.membership))
  const isOwn = stored !== null && equal(stored.certificate.node, pair.key)
  return { pair, delegation, membership: isOwn ? stored.wire : null }
}

/** Returns the stored delegate, or a new one. In a read-only folder, that lasts for one command. */
export async function ensureDelegate(
  publisher: PublisherContext,
  signer: OpenSigner
): Promise<Delegate> {
  const stored = await readDelegate(publisher, signer)
  if (stored !== null) return stored
  const seed = publisher.random.fill(alloc(seedBytes))
  const pair = keyPairFromSeed(seed)
  const keys = { signer: signer.key, delegate: pair.key }
  const signature = await signer.sign(delegationInput(keys))
  const delegate = concat([seed, signature])
  await orNull(() => writeDelegateFiles(publisher, signer, { delegate }))
  seed.fill(0)
  return { pair, delegation: { ...keys, signature }, membership: null }
}

/**
 * Gives an open key what it needs to connect under `trust` without its passphrase. An enrol key also
 * makes its delegate a member. No key record lists that invite, so it opens no release.
 */
export async function ensureAccess(
  publisher: PublisherContext,
  signer: OpenSigner,
  { network, trust }: { readonly network: Bytes; readonly trust: Trust }
): Promise<void> {
  if (trust.access !== 'members') return
  const { pair, membership } = await ensureDelegate(publisher, signer)
  try {
    const isMember = membership && equal(decodeMembership(membership).invite.network, network)
    if (isMember || !hasKey(trust, 'enrol', signer.key)) return
    // Dated 1970, so that no clock finds it too new.
    const common = { network, invite: pair.key, issuedMs: 0 }
    const terms = { notAfterMs: 0, slots: 1, weight: 1, rights: 0, labels: [] }
    const ext = [{ tag: signerInviteTag, bytes: alloc(0) }]
    const invite = encodeInvite({ ...common, ...terms, enrol: signer.key, ext })
    const certificate = encodeCertificate({ ...common, slot: 0, node: pair.key })
    const { wire } = encodeMembership(
      { canonical: invite, signature: await signer.sign(invite) },
      { canonical: certificate, signature: sign(certificate, pair) }
    )
    await orNull(() => writeDelegateFiles(publisher, signer, { membership: wire }))
  } finally {
    wipe(pair.secret)
  }
}
