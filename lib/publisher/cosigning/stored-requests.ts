/**
 * Saves a draft (a statement that still needs signatures) with those collected so far in its author's folder,
 * so that repeating the command continues it.
 */
import { equal, fromText, toHex, toText } from '../../core/base/bytes.ts'
import { attempt, isOtaError, orNull } from '../../core/base/errors.ts'
import { DAY } from '../../core/base/units.ts'
import * as json from '../../core/records/json-format.ts'
import { hash } from '../../core/trust/hash.ts'
import { resumeNumber } from '../../core/trust/queries/release-permission.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { PublisherContext } from '../context.ts'
import { currentTrust } from '../drafts/control.ts'
import type { Draft } from '../drafts/request.ts'
import { diffDocuments } from '../../core/artifact/diff.ts'
import {
  decodeOpenRequest,
  encodeOpenRequest,
  isPublished,
  requestFor,
  requireOpen
} from './open-request.ts'

/** After this time a signature no longer shows what its signer wants. */
const keptMs = 7 * DAY

const format = json.struct({
  request: json.converted(json.hex, decodeOpenRequest, encodeOpenRequest),
  /** From `intentOf`; empty if the draft came from a file. */
  intent: json.string,
  /** The request file, if one was written. */
  file: json.nullable(json.string),
  /** Whether it has been offered to signers over the network. */
  isAsked: json.boolean,
  createdMs: json.number
})
export type StoredRequest = json.Infer<typeof format>

const folderOf = ({ paths }: PublisherContext): string => `${paths.home}/requests`
const pathOf = (publisher: PublisherContext, { id }: Draft): string =>
  `${folderOf(publisher)}/${toZ32(id)}.json`

/** Also removes the expired requests, and those that this one replaces. */
export async function storeRequest(
  publisher: PublisherContext,
  stored: StoredRequest
): Promise<void> {
  const { draft } = stored.request
  await publisher.disk.makeFolder(folderOf(publisher), 0o700)
  const text = json.stringify(format, stored)
  await publisher.disk.writeDurable(pathOf(publisher, draft), fromText(text))
  for (const other of await listStored(publisher)) {
    const isReplaced = stored.intent !== '' && other.intent === stored.intent
    if ((isReplaced || isExpired(publisher, other)) && !equal(other.request.draft.id, draft.id))
      await removeStored(publisher, other.request.draft)
  }
}

export async function removeStored(publisher: PublisherContext, draft: Draft): Promise<void> {
  await publisher.disk.remove(pathOf(publisher, draft))
}

export async function storedOrNew(
  publisher: PublisherContext,
  draft: Draft,
  intent = ''
): Promise<StoredRequest> {
  const stored = (await listStored(publisher)).find((one) => equal(one.request.draft.id, draft.id))
  const createdMs = publisher.clock.wallMs()
  return stored ?? { request: requestFor(draft), intent, file: null, isAsked: false, createdMs }
}

/** The request with this intent, if it can still be published. */
export async function findContinued(
  publisher: PublisherContext,
  trustState: TrustState,
  intent: string
): Promise<StoredRequest | null> {
  const stored = (await listStored(publisher)).find((one) => one.intent === intent)
  if (stored === undefined || isExpired(publisher, stored)) return null
  const { draft } = stored.request
  const ending = attempt(() => requireOpen(trustState, draft, currentTrust(trustState).id))
  return isPublished(trustState, draft) || isOtaError(ending) ? null : stored
}

/**
 * A hash that two drafts share if the same command made them from the same statements. `stable`
 * replaces further fields of the body that differ each time.
 */
export function intentOf(trustState: TrustState, draft: Draft, stable: object = {}): string {
  const fields = diffDocuments({}, { ...lastingFields(trustState, draft), ...stable })
  const text = JSON.stringify([draft.body.tag, fields])
  return toHex(hash([currentTrust(trustState).id, fromText(text)]))
}

/** Without the time, and with the number in force in place of the draft's own. */
function lastingFields(trustState: TrustState, { body, id }: Draft): object {
  if (body.tag === 'trust') {
    const { issuedMs, expiresMs } = body.trust
    return { ...body.trust, version: 0, issuedMs: 0, expiresMs: expiresMs - issuedMs }
  }
  if (body.tag === 'control')
    return { ...body.control, head: null, resume: resumeNumber(trustState, body.control.release) }
  if (body.tag === 'era') {
    const earlier = trustState.eras.filter((era) => era.body.name === body.era.name)
    return { ...body.era, head: null, seq: Math.max(0, ...earlier.map((era) => era.body.seq)) }
  }
  return body.tag === 'variables' ? { ...body.variables, head: null } : { id }
}

/** The notice for an era's date shrinks while its request waits. */
function isExpired({ clock }: PublisherContext, { request, createdMs }: StoredRequest): boolean {
  return clock.wallMs() - createdMs > (request.draft.body.tag === 'era' ? DAY : keptMs)
}

/** Skips damaged files: the signing journal keeps a new draft from reusing their numbers. */
async function listStored(publisher: PublisherContext): Promise<readonly StoredRequest[]> {
  const found: StoredRequest[] = []
  for (const name of await publisher.disk.list(folderOf(publisher))) {
    if (!name.endsWith('.json')) continue
    const bytes = await publisher.disk.read(`${folderOf(publisher)}/${name}`)
    const stored = bytes && orNull(() => json.parse(format, toText(bytes), name))
    if (stored !== null) found.push(stored)
  }
  return found
}
