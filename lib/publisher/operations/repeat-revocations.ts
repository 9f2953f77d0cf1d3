/** Signs and publishes the revokes that keep those of a removed key's revocations which the trust does not list. */
import type { Authority } from '../../core/authority/authority.ts'
import { equal } from '../../core/base/bytes.ts'
import { DelegatingError, orNull } from '../../core/base/errors.ts'
import { pluralize } from '../../core/base/format-text.ts'
import { keptRevocationsOf } from '../../core/records/authority/trust-extensions.ts'
import { decodeStatement, encodeStatement } from '../../core/records/authority/statement.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import { isMerged } from '../../core/trust/merged-revokes.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toShortZ32, toZ32 } from '../../core/trust/z32.ts'
import type { PublisherContext } from '../context.ts'
import { currentTrust } from '../drafts/control.ts'
import {
  atRisk,
  contentOf,
  countOf,
  draftRepeats,
  lapsingRevokes,
  listedIn,
  unrepeated,
  without,
  type Revoked
} from '../drafts/kept-revocations.ts'
import { draftFromStatement, draftName, withEntries, type Draft } from '../drafts/request.ts'
import { signDraft } from '../drafts/sign.ts'
import { tally } from '../drafts/tally.ts'
import { storedInService } from '../home/stored-evidence.ts'
import type { SigningKey } from '../keys/key-store.ts'

/** The draft of a trust, as a home sees it. */
export interface TrustChange {
  readonly publisher: PublisherContext
  readonly trustState: TrustState
  readonly draft: Draft
  readonly next: Trust
}

/** Another enroller runs these, in a home of their own. */
const remedyCommands = ['revoke', 'sign']

/** Null unless the draft is a trust that would follow the current one. */
export function trustChangeOf(
  publisher: PublisherContext,
  trustState: TrustState | null,
  draft: Draft
): TrustChange | null {
  if (draft.body.tag !== 'trust' || !trustState?.trust) return null
  const next = draft.body.trust
  const isNext =
    next.version > trustState.trust.body.version && equal(draft.network, trustState.network)
  return isNext ? { publisher, trustState, draft, next } : null
}

/** What the next trust does not list and no key has repeated yet, as far as this home knows. */
export async function dueRepeats(change: TrustChange): Promise<Revoked> {
  const { trustState, next } = change
  return without(unrepeated(trustState, next), listedIn(next), await storedContent(change))
}

/** Repeats them with an enrol key of the next trust. The home keeps the revokes for the commit. */
export async function storeRepeats(change: TrustChange, key: SigningKey): Promise<void> {
  const { publisher, trustState } = change
  const folder = folderOf(change)
  await publisher.disk.makeFolder(folder, 0o700)
  for (const draft of await signRepeats(publisher, trustState, await dueRepeats(change), key))
    await publisher.disk.writeDurable(
      `${folder}/${toZ32(draft.id)}`,
      encodeStatement(draft.statement)
    )
}

/** Publishes the stored revokes that count under the home's trust. Returns whether there were any. */
export async function publishRepeats(change: TrustChange, authority: Authority): Promise<boolean> {
  const { body } = currentTrust(authority.trustState)
  const drafts = (await readRepeats(change)).filter((draft) => countsUnder(body, draft))
  await intakeAll(authority, drafts)
  return drafts.length > 0
}

export async function removeRepeats(change: TrustChange): Promise<void> {
  await change.publisher.disk.remove(folderOf(change))
}

/** Throws `ORPHANS_REVOCATION` if the trust would end a revocation on every node. */
export async function requireRevocationsKept(change: TrustChange): Promise<void> {
  const { trustState, draft, next } = change
  // Nothing may keep the root keys from removing a stolen key.
  if (keptRevocationsOf(next).dropped.length > 0) return
  const lost = without(atRisk(trustState, next), listedIn(next), await storedContent(change))
  if (countOf(lost) === 0) return
  const text = `${draftName(draft)} would end ${pluralize(countOf(lost), 'revocation')} of a key that it removes`
  throw new DelegatingError('ORPHANS_REVOCATION', text, {
    hint: `nothing was published; draft it again, or else ${remedies(trustState, next, lost)}`,
    forOthers: remedyCommands,
    facts: { revocations: countOf(lost) }
  })
}

/** A merged revoke cannot be repeated by name, so another key must sign that statement. */
function remedies(trustState: TrustState, next: Trust, lost: Revoked): string {
  const revokes = lapsingRevokes(trustState, next).filter(
    ({ body }) => countOf(without(lost, contentOf([body]))) < countOf(lost)
  )
  const targets = revokes
    .filter(({ body }) => !isMerged(body))
    .flatMap(({ body: { invite, slots } }) =>
      slots.length === 0 ? [toZ32(invite)] : slots.map((slot) => `${toZ32(invite)}:${slot}`)
    )
  const commands = [
    ...(targets.length > 0 ? [`ota-publish revoke ${targets.join(' ')} --key OTHER`] : []),
    ...revokes
      .filter(({ body }) => isMerged(body))
      .map(({ id }) => `ota-publish sign ${toShortZ32(id)} --key OTHER --append`)
  ]
  return `have another enroller run: ${commands.join('; ') || 'ota-publish sign REQUEST'}; if the key was stolen, add --drop-revocations`
}

async function signRepeats(
  publisher: PublisherContext,
  trustState: TrustState,
  due: Revoked,
  key: SigningKey
): Promise<readonly Draft[]> {
  if (countOf(due) === 0) return []
  const inService = await storedInService(publisher, trustState)
  const signed: Draft[] = []
  for (const draft of draftRepeats(trustState, due, { nowMs: publisher.clock.wallMs(), inService }))
    signed.push(withEntries(draft, [await signDraft(publisher, draft, { key, trust: null })]))
  return signed
}

async function intakeAll(authority: Authority, drafts: readonly Draft[]): Promise<void> {
  await Promise.all(
    drafts.map(({ statement }) => authority.intake(encodeStatement(statement), 'commit'))
  )
}

function folderOf({ publisher, draft }: TrustChange): string {
  return `${publisher.paths.home}/repeats/${toZ32(draft.id)}`
}

/** Skips damaged files, whose revocations then count as not repeated. */
async function readRepeats(change: TrustChange): Promise<readonly Draft[]> {
  const { disk } = change.publisher
  const drafts: Draft[] = []
  for (const name of await disk.list(folderOf(change))) {
    const bytes = await disk.read(`${folderOf(change)}/${name}`)
    const draft = bytes && orNull(() => draftFromStatement(decodeStatement(bytes)))
    if (draft?.body.tag === 'revoke' && countsUnder(change.next, draft)) drafts.push(draft)
  }
  return drafts
}

async function storedContent(change: TrustChange): Promise<Revoked> {
  const drafts = await readRepeats(change)
  return contentOf(drafts.flatMap(({ body }) => (body.tag === 'revoke' ? [body.revoke] : [])))
}

function countsUnder(trust: Trust, draft: Draft): boolean {
  const { quorums } = tally(draft, draft.statement.entries, { trust, named: null })
  return quorums.some(({ have, need }) => have >= need)
}
