/** Imports a bundle file, validating it like data from a peer. */
import { equal, toHex } from '../../core/base/bytes.ts'
import type { Code } from '../../core/base/error-codes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { diskMarginBytes } from '../../core/base/limits.ts'
import { readBundle, type Bundle } from '../feed/bundle/read.ts'
import type { CoreSource } from '../feed/bundle/write.ts'
import type { CoreRef } from '../../core/records/authority/release.ts'
import { decodeStatement } from '../../core/records/authority/statement.ts'
import type { SignedRecord } from '../../core/records/bundle.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { advanceChain } from '../../core/trust/state/derive-state.ts'
import { admit, type AdmissionVerdict } from '../../core/trust/intake/admit.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import { formatSize } from '../../core/base/units.ts'
import { pluralize, escapeText } from '../../core/base/format-text.ts'
import { newestJoin } from './export-bundle.ts'
import type { BundleStorage } from './bundle-storage.ts'
import { isVerdict } from '../../core/evidence/durable-records.ts'
import { referencedCores } from './select-records.ts'

/** Summary of an import. Ids are z-base-32. */
export interface ImportSummary {
  readonly network: string
  readonly join: string
  readonly statements: { readonly new: number; readonly known: number; readonly refused: number }
  /** Number of evidence records accepted. */
  readonly evidence: number
  /** `left` counts cores that were skipped because no admitted release needs them here. */
  readonly cores: { readonly new: number; readonly known: number; readonly left: number }
  /** Releases whose content is in the bundle and now stored. */
  readonly releases: readonly string[]
  readonly refused: readonly RejectedStatement[]
  readonly message: string
}

export interface RejectedStatement {
  readonly id: string | null
  readonly code: Code
  readonly text: string
}

export interface BundleImportOptions {
  /** Absolute path. */
  readonly file: string
  /** Null: the cores of all platforms. */
  readonly platform: string | null
  readonly signal?: AbortSignal
}

/** Admission takes several passes, because a checkpoint can precede the trusts leading to it. */
const maxRounds = 4

/**
 * Imports nothing unless the whole file passes its integrity check. Admission is then simulated to
 * find the cores worth storing. Cores are stored before statements, so the content is present when
 * a release is announced.
 *
 * Throws the errors of `readBundle`, `NO_SPACE`, or the first rejection's code if nothing in the
 * file is usable.
 */
export async function importBundle(
  storage: BundleStorage,
  options: BundleImportOptions
): Promise<ImportSummary> {
  const { authority, disk } = storage
  const { network } = authority.trustState
  const { file, signal } = options
  const bundle = await readBundle(disk, file, { network, signal })
  const after = simulateAdmission(authority.trustState, bundle.records, storage.nowMs())
  const wanted = selectCores(bundle, after, options.platform)
  await checkStoredCores(storage, options.platform)
  const cores = await storeCores(storage, wanted)
  const verdicts = await importStatements(storage, bundle.records)
  const evidence = importEvidence(storage, bundle.records)
  await dropUnreferenced(storage, cores.stored)
  const left = bundle.cores.length - wanted.length
  const releases = wanted.map(({ release }) => release)
  return summarize(authority.trustState, { verdicts, evidence, cores, left, releases })
}

/** Computes the trust state after the import, without side effects. */
function simulateAdmission(
  start: TrustState,
  records: readonly SignedRecord[],
  nowMs: number
): TrustState {
  const statements = records.flatMap(({ tag, bytes }) =>
    tag === 'statement' ? [decodeStatement(bytes)] : []
  )
  let trustState = start
  for (let round = 0; round < maxRounds; round++) {
    const before = trustState
    for (const statement of statements) {
      const verdict = admit(trustState, statement, nowMs)
      if ('trustState' in verdict && verdict.trustState !== null) trustState = verdict.trustState
    }
    trustState = advanceChain(trustState) ?? trustState
    if (trustState === before) break
  }
  return trustState
}

interface SelectedCore {
  readonly source: CoreSource
  readonly release: KnownRelease
}

/** Content is accepted only for releases that have a quorum on this node. */
function selectCores(
  bundle: Bundle,
  { releases }: TrustState,
  platform: string | null
): SelectedCore[] {
  return bundle.cores.flatMap((carried) => {
    const release = releases.find((candidate) =>
      referencedCores(candidate, platform).some(matchesCore(carried.core))
    )
    return release === undefined ? [] : [{ source: carried, release }]
  })
}

function matchesCore(a: CoreRef): (b: CoreRef) => boolean {
  return (b) => equal(a.key, b.key) && a.blocks === b.blocks && a.bytes === b.bytes
}

/**
 * A node recreates its store when it reads a damaged file. Were that to happen after the import, the
 * content would be lost, and there may be no peer to fetch it from.
 */
async function checkStoredCores(
  { authority, store }: BundleStorage,
  platform: string | null
): Promise<void> {
  for (const release of authority.trustState.releases) {
    for (const core of referencedCores(release, platform)) await store.hasWhole(core)
  }
}

interface Cores {
  readonly stored: readonly CoreRef[]
  readonly known: number
}

async function storeCores(storage: BundleStorage, all: readonly SelectedCore[]): Promise<Cores> {
  const missing: CoreSource[] = []
  for (const { source: carried } of all) {
    if (!(await storage.store.hasWhole(carried.core))) missing.push(carried)
  }
  await checkSpace(storage, missing)
  // The store recomputes each key from the blocks, in case the file changed after it was checked.
  const stored: CoreRef[] = []
  try {
    for (const carried of missing) {
      await storage.store.buildTreeCore(carried)
      stored.push(carried.core)
    }
  } catch (error) {
    for (const core of stored) await storage.store.drop(core)
    throw error
  }
  return { stored, known: all.length - missing.length }
}

/** Requires twice the size of the blocks, for the temporary copy made while writing. */
async function checkSpace(
  { disk, home }: BundleStorage,
  missing: readonly CoreSource[]
): Promise<void> {
  const bytes = missing.reduce((sum, { core }) => sum + core.bytes, 0)
  if (bytes === 0) return
  const [have, need] = [await disk.freeBytes(home), 2 * bytes + diskMarginBytes]
  if (have >= need) return
  const text = `the import needs ${formatSize(need)} of free disk, "${home}" has ${formatSize(have)}`
  const hint = 'nothing was imported; free some disk space and try again'
  throw new OtaError('NO_SPACE', text, { hint, facts: { have, need } })
}

async function importStatements(
  storage: BundleStorage,
  records: readonly SignedRecord[]
): Promise<AdmissionVerdict[]> {
  const verdicts: AdmissionVerdict[] = []
  for (const { tag, bytes } of records) {
    if (tag === 'statement') verdicts.push(await storage.authority.intake(bytes, 'bundle'))
  }
  // A statement that preceded the trust it needs has been retried since.
  const { trustState } = storage.authority
  return verdicts.map((verdict) => {
    if ((verdict.tag !== 'refused' && verdict.tag !== 'pending') || verdict.id === null)
      return verdict
    const isAdmitted = trustState.held.get(toHex(verdict.id))?.status.tag === 'admitted'
    const isRetried = isAdmitted && ['TRUST_GAP', 'BELOW_CHECKPOINT'].includes(verdict.code)
    return isRetried ? { tag: 'admitted', id: verdict.id, alarm: null, trustState } : verdict
  })
}

function importEvidence(
  { offerEvidence, pool, nowMs }: BundleStorage,
  records: readonly SignedRecord[]
): number {
  const offers = records
    .filter(({ tag }) => tag === 'evidence')
    .map(({ bytes }) => offerEvidence(bytes))
  // The signers of verdicts may be gone, so that no peer can supply their memberships.
  const verdicts = records.filter(({ bytes }) => isVerdict(bytes))
  pool.restore(
    verdicts.map(({ bytes }) => ({ wire: bytes, receivedMs: 0 })),
    nowMs()
  )
  return offers.filter(({ answer }) => answer === 'accepted').length
}

/** Removes the stored cores of releases that were not admitted after all. */
async function dropUnreferenced(
  { authority, store }: BundleStorage,
  stored: readonly CoreRef[]
): Promise<void> {
  const { releases } = authority.trustState
  for (const core of stored) {
    if (releases.some((candidate) => referencedCores(candidate, null).some(matchesCore(core))))
      continue
    await store.drop(core)
  }
}

interface ImportResults {
  readonly verdicts: readonly AdmissionVerdict[]
  readonly evidence: number
  readonly cores: Cores
  readonly left: number
  readonly releases: readonly KnownRelease[]
}

function summarize(trustState: TrustState, results: ImportResults): ImportSummary {
  const { verdicts, evidence, cores, left } = results
  const refused = verdicts.flatMap(toRejection)
  const known = verdicts.filter(({ tag }) => tag === 'known' || tag === 'improved').length
  const fresh = verdicts.length - known - refused.length
  const releases = [...new Set(results.releases)]
  const stored = cores.stored.length
  const isUseless = fresh + known === 0 || (left > 0 && stored + cores.known === 0)
  const [first] = refused
  if (isUseless && first !== undefined) {
    const name = first.id === null ? 'a statement' : `statement ${first.id.slice(0, 8)}`
    throw new OtaError(first.code, `nothing could be imported: ${name}: ${first.text}`, {
      facts: { refused: refused.length, left }
    })
  }
  return {
    network: toZ32(trustState.network),
    join: newestJoin(trustState),
    statements: { new: fresh, known, refused: refused.length },
    evidence,
    cores: { new: stored, known: cores.known, left },
    releases: releases.map(({ id }) => toZ32(id)),
    refused,
    message: formatSummary({ fresh, evidence, stored }, releases)
  }
}

function formatSummary(
  counts: { readonly fresh: number; readonly evidence: number; readonly stored: number },
  releases: readonly KnownRelease[]
): string {
  const { fresh, evidence, stored } = counts
  const labels = releases.map(({ body }) => `"${escapeText(body.label)}"`).join(', ')
  if (fresh + evidence + stored === 0) return 'nothing new to import'
  const parts = [
    ...(fresh === 0 ? [] : [pluralize(fresh, 'new statement')]),
    ...(evidence === 0 ? [] : [pluralize(evidence, 'evidence record')]),
    ...(stored === 0 ? [] : [`the content of ${labels}`])
  ]
  const suffix = releases.length === 0 ? '; the bundle has no content for this machine' : ''
  return `imported ${parts.join(', ')}${suffix}`
}

function toRejection(verdict: AdmissionVerdict): readonly RejectedStatement[] {
  if (verdict.tag !== 'refused' && verdict.tag !== 'pending') return []
  const { id, code, message } = verdict
  return [{ id: id === null ? null : toZ32(id), code, text: message }]
}

/** Formats one line per rejected statement. */
export function formatRejections({ refused }: Pick<ImportSummary, 'refused'>): readonly string[] {
  return refused.map(({ id, code, text }) => {
    const name = id === null ? 'a statement' : id.slice(0, 8)
    return `${name} not imported: ${code}: ${escapeText(text)}`
  })
}
