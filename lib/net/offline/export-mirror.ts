/** Exports to a mirror: a folder that nodes read from a web server or file share. */
import type { CoreSource, TransferOptions } from '../feed/bundle/write.ts'
import { writeMirror } from '../feed/mirror/write.ts'
import { decodeEvidence } from '../../core/records/evidence/envelope.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import { evidenceId } from '../../core/trust/ids.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import { formatSize } from '../../core/base/units.ts'
import { pluralize } from '../../core/base/format-text.ts'
import { collectCores, newestJoin } from './export-bundle.ts'
import { selectEvidence, referencedCores } from './select-records.ts'
import { selectVerdicts } from './mirror-outcomes.ts'
import type { BundleStorage } from './bundle-storage.ts'

/** The mirror's contents after an export. Ids are z-base-32. */
export interface MirrorSummary {
  readonly folder: string
  readonly join: string
  readonly releases: readonly string[]
  readonly statements: number
  readonly cores: number
  /** Bytes of cores written by this export. */
  readonly written: number
  readonly message: string
}

export interface MirrorExportOptions extends TransferOptions {
  /** Absolute path. */
  readonly folder: string
  /** Releases whose cores are written, if available locally. */
  readonly releases: readonly KnownRelease[]
  /** Releases whose existing cores stay in the mirror. All other cores are deleted. */
  readonly kept: readonly KnownRelease[]
}

/** Number of releases of its channel that a node keeps in a mirror. */
const maxReleases = 10

/** Selects the releases a node exports: the given one, or the latest of its channel. */
export function selectMirrorReleases(
  trustState: TrustState,
  options: {
    readonly folder: string
    readonly release: KnownRelease | null
    readonly channel: string
  }
): MirrorExportOptions {
  const kept = admittedReleases(trustState, options.channel).slice(0, maxReleases)
  const releases = options.release === null ? kept : [options.release]
  return { folder: options.folder, releases, kept: [...kept, ...releases] }
}

/** Creates or updates the mirror folder. */
export async function exportMirror(
  storage: BundleStorage,
  options: MirrorExportOptions
): Promise<MirrorSummary> {
  const { authority, disk } = storage
  const { trustState } = authority
  const { folder, releases } = options
  const cores: CoreSource[] = []
  for (const release of releases) {
    cores.push(...(await collectCores(storage, release, { platform: null, partial: true })))
  }
  const statements = authority.list().flatMap((id) => {
    const bytes = authority.read(id.id)
    return bytes === null ? [] : [{ id, bytes }]
  })
  const { network } = trustState
  const verdicts = selectVerdicts(storage)
  const evidence = [...selectEvidence(storage), ...verdicts.map(({ wire }) => wire)].map(
    (bytes) => {
      return { id: evidenceId(decodeEvidence(bytes, network)), bytes }
    }
  )
  const keep = options.kept.flatMap((release) => referencedCores(release, null))
  const result = await writeMirror(disk, folder, {
    ...options,
    network,
    statements,
    evidence,
    members: verdicts.map(({ signer, membership }) => ({ id: signer, bytes: membership })),
    cores,
    keep
  })
  const counts = `${pluralize(statements.length, 'statement')}, ${pluralize(result.cores.length, 'download')}`
  return {
    folder,
    join: newestJoin(trustState),
    releases: releases.map(({ id }) => toZ32(id)),
    statements: statements.length,
    cores: result.cores.length,
    written: result.written,
    message: `${folder} contains ${counts}; ${formatSize(result.written)} written`
  }
}
