/** What an operator can inspect of a release before it runs. */
import { compareManifests, diffDocuments, type Difference } from '../../core/artifact/diff.ts'
import type { Manifest } from '../../core/artifact/manifest.ts'
import { equal } from '../../core/base/bytes.ts'
import { orNull } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import { comparableSettings } from '../../core/records/ota-json/decode.ts'
import { findStoredRelease } from '../../core/trust/state/derive-state.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { fromZ32, toZ32 } from '../../core/trust/z32.ts'
import { readOtaJson } from '../../host/deploy/spec/runspec.ts'

/** A release can have a million files, and an answer must stay small. */
const listedMax = 1_000

type FileChange = { readonly path: string; readonly change: 'added' | 'removed' | 'changed' }

export type ReleaseDetails = {
  readonly issuedMs: number
  readonly notes: string
  /** `label` is null for a key that the current trust does not list. */
  readonly signers: readonly { readonly label: string | null; readonly key: string }[]
  /** Null unless the release is unpacked on this machine. */
  readonly folder: string | null
  /** Null unless the files of both this and another release are here. */
  readonly changes: {
    /** The running release, or for that one its predecessor. */
    readonly since: { readonly release: string; readonly label: string }
    readonly counts: Readonly<Record<FileChange['change'], number>>
    /** At most 1,000. */
    readonly files: readonly FileChange[]
    /** Those of `ota.json`. */
    readonly settings: readonly Difference[]
  } | null
}

export interface ReleaseDetailsDeps {
  readonly disk: Disk
  readonly trustState: TrustState
  readonly treeOf: (release: string) => string
  /** The signed list of a release's files, if this node has it. */
  readonly manifestOf: (release: string) => Promise<Manifest | null>
}

/** `since` is the release to compare with. Null if the node has no statement of `release`. */
export async function readReleaseDetails(
  deps: ReleaseDetailsDeps,
  release: string,
  since: string | null
): Promise<ReleaseDetails | null> {
  const { disk, trustState, treeOf } = deps
  const known = findStoredRelease(trustState, fromZ32(release))
  if (known === null) return null
  const members = trustState.trust?.body.roles.flatMap((role) => role.members) ?? []
  const isUnpacked = (await disk.stat(treeOf(release))) !== null
  return {
    issuedMs: known.body.head.issuedMs,
    notes: known.body.notes,
    signers: known.signers.map((key) => ({
      label: members.find((member) => equal(member.key, key))?.label ?? null,
      key: toZ32(key)
    })),
    folder: isUnpacked ? treeOf(release) : null,
    changes: isUnpacked && since !== null ? await orNull(() => compare(deps, since, release)) : null
  }
}

async function compare(
  { disk, trustState, treeOf, manifestOf }: ReleaseDetailsDeps,
  since: string,
  release: string
): Promise<ReleaseDetails['changes']> {
  const [old, next] = [await manifestOf(since), await manifestOf(release)]
  if (old === null || next === null) return null
  const { added, removed, changed } = compareManifests(old, next)
  const files = [
    ...changed.map(({ now: { path } }): FileChange => ({ path, change: 'changed' })),
    ...added.map(({ path }): FileChange => ({ path, change: 'added' })),
    ...removed.map(({ path }): FileChange => ({ path, change: 'removed' }))
  ]
  const settingsOf = async (name: string): Promise<object> =>
    comparableSettings(await readOtaJson(disk, treeOf(name)))
  const label = findStoredRelease(trustState, fromZ32(since))?.body.label ?? ''
  return {
    since: { release: since, label },
    counts: { added: added.length, removed: removed.length, changed: changed.length },
    files: files.slice(0, listedMax),
    settings: diffDocuments(await settingsOf(since), await settingsOf(release))
  }
}
