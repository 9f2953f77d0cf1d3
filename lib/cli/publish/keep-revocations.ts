/**
 * A revocation counts only while its signer is an enrol key. So a trust that removes such a key lists what
 * the key has revoked. Here, a remaining enrol key signs again (repeats) whatever that list leaves out.
 */
import { isOtaError } from '../../core/base/errors.ts'
import { pluralize } from '../../core/base/format-text.ts'
import { SECOND } from '../../core/base/units.ts'
import { hasKey } from '../../core/trust/state/quorum.ts'
import { atRisk, countOf } from '../../publisher/drafts/kept-revocations.ts'
import type { KeyInfo } from '../../publisher/keys/key-codec.ts'
import { listKeys, type SigningKey } from '../../publisher/keys/key-store.ts'
import { syncUntil } from '../../publisher/network/peer-session.ts'
import {
  dueRepeats,
  publishRepeats,
  storeRepeats,
  trustChangeOf,
  type TrustChange
} from '../../publisher/operations/repeat-revocations.ts'
import type { LoadedDraft } from '../../publisher/operations/sign.ts'
import type { CommandContext } from '../shared/program.ts'
import { openHome } from './home.ts'
import { openKey, type Passphrases } from './open-key.ts'
import { withSyncedView, type SyncedView } from './synced-view.ts'

const deliveryMs = 10 * SECOND

interface OpenKeys {
  /** The keys that have signed the trust. If another enrol key has to be opened, it is appended. */
  readonly opened: SigningKey[]
  readonly passphrases: Passphrases
}

/** Does nothing for a draft other than a trust, or without an enrol key of that trust. */
export async function repeatRevocations(
  context: CommandContext,
  { publisher, trustState, draft }: LoadedDraft,
  { opened, passphrases }: OpenKeys
): Promise<void> {
  const change = trustChangeOf(publisher, trustState, draft)
  const count = change === null ? 0 : countOf(await dueRepeats(change))
  if (change === null || count === 0) return
  const signer = opened.find(({ key }) => hasKey(change.next, 'enrol', key))
  const info = signer === undefined ? await otherEnrolKey(context, change) : undefined
  const label = (signer ?? info)?.label
  try {
    const key = info
      ? await openKey(context, publisher, info, { passphrases, draws: false })
      : signer
    if (key === undefined) return
    if (key !== signer) opened.push(key)
    await storeRepeats(change, key)
    context.out.note(`"${label}" has repeated ${pluralize(count, 'revocation')} of former keys`)
  } catch (error) {
    // The commit refuses a trust that would end a revocation.
    if (!isOtaError(error)) throw error
    context.out.warnOnStderr(`"${label}" has not repeated the revocations: ${error.message}`)
  }
}

async function otherEnrolKey(
  { flags }: CommandContext,
  { publisher, trustState, next }: TrustChange
): Promise<KeyInfo | undefined> {
  if (flags.has('key') || countOf(atRisk(trustState, next)) === 0) return undefined
  // With `--sign-with`, only external keys qualify: that signer does not hold keys that are stored here.
  return (await listKeys(publisher)).find(
    ({ key, isExternal }) => hasKey(next, 'enrol', key) && (isExternal || !flags.has('sign-with'))
  )
}

/** A co-signer publishes its revokes itself, since another home may commit the trust. */
export async function sendRepeats(
  context: CommandContext,
  { publisher, trustState, draft }: LoadedDraft,
  open: SyncedView | null
): Promise<void> {
  const change = trustChangeOf(publisher, trustState, draft)
  if (change === null) return
  const home = open?.session ?? (await openHome(context))
  if (!(await publishRepeats(change, home.authority))) return
  const send = (view: SyncedView): Promise<void> => deliverRepeats(context, view)
  await (open === null ? withSyncedView(context, home, { subject: 'members' }, send) : send(open))
}

async function deliverRepeats(
  context: CommandContext,
  { result, peer, session }: SyncedView
): Promise<void> {
  const isDone = (): boolean => peer.countSyncedPeers() > 0
  const request = { what: 'sending the revocations', withinMs: deliveryMs, isDone }
  if (result === 'synced') await syncUntil(context, session, request)
  if (!isDone())
    context.out.warnOnStderr(
      'no peer has the repeated revocations: nodes get them from "seed" or a commit in this home'
    )
}
