/** The storage that bundles are exported from and imported into, and the check of an export's path. */
import { basename, dirname } from 'node:path'
import type { Authority } from '../../core/authority/authority.ts'
import type { Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { shellQuote } from '../../core/base/shell.ts'
import type { Disk } from '../../core/base/ports.ts'
import type { OfferResult } from '../../core/evidence/gossip-interface.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import type { ReleaseStore } from '../feed/release-store.ts'

/** The storage that bundles are exported from and imported into. */
export interface BundleStorage {
  readonly disk: Disk
  /** The folder whose file system stores the cores; used to check free space. */
  readonly home: string
  readonly authority: Pick<Authority, 'trustState' | 'intake' | 'list' | 'read'>
  readonly pool: Pool
  readonly store: Pick<
    ReleaseStore,
    'hasWhole' | 'blocks' | 'buildTreeCore' | 'drop' | 'cipherOf' | 'rebuild'
  >
  readonly nowMs: () => number
  /** Accepts an evidence record as if a peer had sent it. */
  readonly offerEvidence: (bytes: Bytes) => OfferResult
  /** The folder of an installed version, for repacking its tree core. It may not exist. */
  readonly versionFolder: (release: Bytes) => string | null
}

/**
 * Checks an absolute output path before any work is done. Throws `USAGE` if it is a folder or its
 * parent is missing.
 */
export async function checkOutputPath(disk: Disk, path: string): Promise<void> {
  if (basename(path) === '-') return
  if ((await disk.stat(path))?.type === 'folder') {
    throw new OtaError('USAGE', `"${path}" is a folder, expected a file`, {
      hint: `specify a file: -o ${shellQuote(path)}/NAME`
    })
  }
  const folder = dirname(path)
  if ((await disk.stat(folder)) !== null) return
  throw new OtaError('USAGE', `output folder "${folder}" does not exist`, {
    hint: `create it first: mkdir -p ${shellQuote(folder)}`
  })
}
