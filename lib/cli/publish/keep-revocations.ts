/** Has whoever signs the removal of an enrol key also repeat that key's revocations. */
import { isOtaError } from '../../core/base/errors.ts'
import { pluralize } from '../../core/base/format-text.ts'
import { SECOND } from '../../core/base/units.ts'
import { hasKey } from '../../core/trust/state/quorum.ts'
import { atRisk, countOf } from '../../publisher/drafts/kept-revocations.ts'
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
  /** The keys that have signed the trust. An enrol key that is opened besides is added. */
  readonly opened: SigningKey[]
  readonly passphrases: Passphrases
}

/** Does nothing for a draft other than a trust, or without an enrol key of that trust. */
export async function repeatRevocations(
  context: CommandContext,
  { publisher, trustState, draft }: LoadedDraft,
  keys: OpenKeys
): Promise<void> {
  const change = trustChangeOf(publisher, trustState, draft)
  const count = change === null ? 0 : countOf(await dueRepeats(change))
  if (change === null || count === 0) return
  const key =
    keys.opened.find((one) => hasKey(change.next, 'enrol', one.key)) ??
    (await openEnrolKey(context, change, keys))
  if (key === null) return
  await storeRepeats(change, key)
  context.out.note(`"${key.label}" has repeated ${pluralize(count, 'revocation')} of former keys`)
}

/** A script has not been asked for this key before, and so must not fail without it. */
async function openEnrolKey(
  context: CommandContext,
  { publisher, trustState, next }: TrustChange,
  { opened, passphrases }: OpenKeys
): Promise<SigningKey | null> {
  if (context.flags.has('key') || countOf(atRisk(trustState, next)) === 0) return null
  const info = (await listKeys(publisher)).find(({ key }) => hasKey(next, 'enrol', key))
  if (info === undefined) return null
  try {
    const key = await openKey(context, publisher, info, { passphrases, draws: false })
    opened.push(key)
    return key
  } catch (error) {
    if (!isOtaError(error)) throw error
    context.out.warnOnStderr(`"${info.label}" has not repeated the revocations: ${error.message}`)
    return null
  }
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

export async function deliverRepeats(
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
