/**
 * Selects local keys for a draft (a statement that still needs signatures), and signs it. A release may name
 * draw signers, who each add a one-time random value that helps to decide the order of its rollout.
 */
import { equal, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { encodeEntry } from '../../core/records/authority/signature-entries.ts'
import { encodeStatement, type Entry } from '../../core/records/authority/statement.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import { buildAnchor, drawValues, proofAt } from '../../core/trust/draw.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { PublisherContext } from '../context.ts'
import { ensureAccess } from '../keys/delegate-key.ts'
import { journalSignature, signingSlots } from '../keys/signing-journal.ts'
import type { KeyInfo } from '../keys/key-codec.ts'
import { listKeys, requireKeys, type SigningKey } from '../keys/key-store.ts'
import { draftName, type Draft } from './request.ts'
import { eligibleSigners } from './tally.ts'
import { isPrivate } from '../../core/records/authority/privacy.ts'
import { roleMembers } from '../../core/trust/state/quorum.ts'

/**
 * Returns the eligible local keys, optionally limited to `label`. An unlisted key may sign a
 * release if it is the only candidate; the signature counts once a trust lists it. Throws `USAGE`
 * for an unknown label and `BAD_KEY` if no key is eligible.
 */
export async function selectSigningKeys(
  publisher: PublisherContext,
  draft: Draft,
  options: { readonly trust: Trust | null; readonly label: string | null }
): Promise<readonly KeyInfo[]> {
  const candidates = await requireKeys(publisher, options.label)
  const signers = eligibleSigners(draft, options.trust)
  // Eligibility is unknown without the trust, and an extra signature is harmless.
  if (signers.length === 0) return requireSingleKey(candidates)
  const eligible = candidates.filter((key) => isEligibleSigner(draft, options.trust, key.key))
  if (eligible.length > 0) return eligible
  if (draft.body.tag === 'release' && candidates.length === 1) return candidates
  const subject = options.label === null ? 'no local key may' : `key "${options.label}" may not`
  throw new OtaError('BAD_KEY', `${subject} sign ${draftName(draft)}`, {
    hint: `eligible signers: ${signers.map((member) => member.label).join(', ')}`
  })
}

/** The keys with which a command signs by itself: that of `label`, or else all local ones. */
export async function candidateKeys(
  { publisher, draft, trust }: { publisher: PublisherContext; draft: Draft; trust: Trust | null },
  label: string | null
): Promise<readonly KeyInfo[]> {
  if (label === null) return await listKeys(publisher)
  return await selectSigningKeys(publisher, draft, { trust, label })
}

/** Whether a key counts on `draft` under `trust`, or is a draw signer it names. */
export function isEligibleSigner(draft: Draft, trust: Trust | null, key: Bytes): boolean {
  const isListed = eligibleSigners(draft, trust).some((member) => equal(member.key, key))
  return isListed || isNamedDrawSigner(draft, key)
}

/** A draw signer's answer includes a one-time value, so its key file must be decrypted. */
export function isNamedDrawSigner({ body }: Draft, key: Bytes): boolean {
  return body.tag === 'release' && body.release.drawSigners.some((named) => equal(named, key))
}

/**
 * Signs the draft, adding a draw value if required. The journal is written first, also for external
 * keys, so a crash cannot cause double signing (`EQUIVOCATION`). `trust` is the one the draft
 * references, if known.
 */
export async function signDraft(
  publisher: PublisherContext,
  draft: Draft,
  { key, trust }: { readonly key: SigningKey; readonly trust: Trust | null }
): Promise<Entry> {
  const { body } = draft
  if (body.tag === 'release' && trust !== null && isPrivate(trust) && !isPrivate(body.release)) {
    throw new OtaError('STALE_KEYS', 'the network is private, but the release is not encrypted', {
      hint: 'its author must upgrade Upswell, and propose it again'
    })
  }
  const proof = proofFor(draft, key, trust)
  const places = signingSlots(draft.network, draft.body)
  await journalSignature(publisher, key.label, { id: draft.id, slots: places })
  if (body.tag === 'trust') {
    const { disk, paths } = publisher
    await disk.makeFolder(paths.drafts, 0o700)
    await disk.writeDurable(`${paths.drafts}/${toZ32(draft.id)}`, encodeStatement(draft.statement))
  }
  const signature = await key.sign(draft.statement.canonical)
  const rules = body.tag === 'trust' ? body.trust : trust
  if (rules !== null)
    await ensureAccess(publisher, key, { network: draft.network ?? draft.id, trust: rules })
  return encodeEntry({ key: key.key, signature, proof })
}

function proofFor(draft: Draft, key: SigningKey, trust: Trust | null): Bytes | null {
  if (draft.body.tag !== 'release' || !isNamedDrawSigner(draft, key.key)) return null
  const { drawNumber } = draft.body.release
  if (drawNumber === null) return null
  if (key.drawSecret === null) {
    throw new OtaError(
      'DRAW_INVALID',
      `"${key.label}" is a draw signer, but its key file is locked`
    )
  }
  const { root, first } = anchorOf(key, trust)
  const index = drawNumber - first
  if (index < 0 || index >= drawValues) {
    throw new OtaError(
      'DRAW_INVALID',
      `draw ${drawNumber} is out of range for the anchor of "${key.label}"`
    )
  }
  const built = buildAnchor(key.key, key.drawSecret)
  if (equal(built.root, root)) return proofAt(built, index)
  throw new OtaError('DRAW_INVALID', `the trust lists another draw anchor for "${key.label}"`)
}

/** Returns the anchor in the trust, or the key's own if the trust is unknown. */
function anchorOf(key: SigningKey, trust: Trust | null): { root: Bytes; first: number } {
  if (trust === null) return { root: key.drawRoot, first: 0 }
  const anchor = roleMembers(trust, 'draw').find((member) => equal(member.key, key.key))?.draw
  if (anchor !== undefined && anchor !== null) return anchor
  throw new OtaError(
    'DRAW_INVALID',
    `"${key.label}" is a draw signer, but trust ${trust.version} lists no anchor for it`
  )
}

function requireSingleKey(keys: readonly KeyInfo[]): readonly KeyInfo[] {
  if (keys.length === 1) return keys
  throw new OtaError('USAGE', `cannot choose among ${keys.length} local keys without the trust`, {
    hint: 'select one with --key LABEL, or join the network first'
  })
}
