/** Saves each channel's draft (unpublished release), so that a repeated command continues it. */
import * as json from '../../core/records/json-format.ts'
import { presets } from '../../core/rollout/plan/presets.ts'
import { alloc, equal, fromText, toHex, toText, type Bytes } from '../../core/base/bytes.ts'
import { HOUR } from '../../core/base/units.ts'
import type { PublisherContext } from '../context.ts'
import { currentTrust } from '../drafts/control.ts'
import { draftFromStatement, encodeDraftRequest, type Draft } from '../drafts/request.ts'
import { releaseOf, type ReleaseSettings } from './propose.ts'
import { type Artifact, treesKey } from '../../core/records/authority/release.ts'
import { decodeRequest } from '../../core/records/signer-exchange.ts'
import { hash } from '../../core/trust/hash.ts'
import { admittedReleases, compareOrder } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { hasCurrentKey } from '../private/usable-record.ts'
import { orNull } from '../../core/base/errors.ts'

/** After this time a draft is made anew, for the current fleet, unless others may be signing it. */
const REUSE_MS = HOUR

const format = json.struct({
  /** Includes the signatures collected so far. */
  draft: json.converted(
    json.hex,
    (bytes) => draftFromStatement(decodeRequest(bytes)),
    encodeDraftRequest
  ),
  /** A hash of the files and settings it was drafted from. */
  fingerprint: json.string,
  /** The request file, once one has been written for other signers. */
  request: json.nullable(json.string),
  /** Set once it has been offered to other signers over the network. */
  isAsked: json.optional(json.boolean)
})
export type PendingRelease = json.Infer<typeof format>

const folderOf = ({ paths }: PublisherContext): string => `${paths.home}/releases`
const pathOf = (publisher: PublisherContext, draft: Draft): string =>
  `${folderOf(publisher)}/${releaseOf(draft).channel}.json`

export async function savePending(
  publisher: PublisherContext,
  pending: PendingRelease
): Promise<void> {
  await publisher.disk.makeFolder(folderOf(publisher), 0o700)
  await publisher.disk.writeDurable(
    pathOf(publisher, pending.draft),
    fromText(json.stringify(format, pending))
  )
}

export async function removePending(publisher: PublisherContext, draft: Draft): Promise<void> {
  if ((await findPending(publisher, draft.id)) !== null)
    await publisher.disk.remove(pathOf(publisher, draft))
}

export async function findPending(
  publisher: PublisherContext,
  id: Bytes
): Promise<PendingRelease | null> {
  return (await listPending(publisher)).find(({ draft }) => equal(draft.id, id)) ?? null
}

/** Returns the draft with this fingerprint, unless a release, trust or new key has overtaken it. */
export async function findReusable(
  publisher: PublisherContext,
  trustState: TrustState,
  fingerprint: string
): Promise<PendingRelease | null> {
  const pending = (await listPending(publisher)).find((item) => item.fingerprint === fingerprint)
  if (pending === undefined) return null
  const release = releaseOf(pending.draft)
  const [newest] = admittedReleases(trustState, release.channel)
  if (newest !== undefined && compareOrder(newest.body, release) >= 0) return null
  if (!equal(release.head.trustId, currentTrust(trustState).id)) return null
  if (!hasCurrentKey(trustState, release)) return null
  const isRecent = publisher.clock.wallMs() - release.head.issuedMs < REUSE_MS
  return isRecent || pending.request !== null || pending.isAsked === true ? pending : null
}

/** Skips damaged files: the signing journal keeps a new draft from reusing their numbers. */
async function listPending(publisher: PublisherContext): Promise<readonly PendingRelease[]> {
  const found: PendingRelease[] = []
  for (const name of await publisher.disk.list(folderOf(publisher))) {
    if (!name.endsWith('.json')) continue
    const bytes = await publisher.disk.read(`${folderOf(publisher)}/${name}`)
    const pending = bytes && orNull(() => json.parse(format, toText(bytes), name))
    if (pending !== null) found.push(pending)
  }
  return found
}

export async function fingerprintOf(
  { disk }: PublisherContext,
  artifacts: readonly Artifact[],
  settings: ReleaseSettings
): Promise<string> {
  const { plan } = settings
  const isFile = plan !== null && !presets.some((name) => name === plan)
  const planBytes = (isFile ? await disk.read(plan) : null) ?? alloc(0)
  return toHex(hash([fromText(JSON.stringify([treesKey(artifacts), settings])), planBytes]))
}
