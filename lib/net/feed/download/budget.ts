/**
 * Caps the bytes downloaded per release, so that failing routes cannot drain a node's bandwidth.
 */
import { OtaError } from '../../../core/base/errors.ts'

/** The budget as a percentage of the cheapest full download. */
const budgetPercent = 120

export interface DownloadBudgetInput {
  /** Stored bytes of the tree core. */
  readonly treeBytes: number
  /** Size of the solid stream, or null if this node cannot use it. */
  readonly solidBytes: number | null
  /** Allowance for one failed patch, chain or solid stream. */
  readonly lostBytes: number
}

/** Maximum block bytes stored for one release before it is put on hold. */
export function downloadBudget({ treeBytes, solidBytes, lostBytes }: DownloadBudgetInput): number {
  const best = Math.min(treeBytes, solidBytes ?? treeBytes)
  return Math.ceil((best * budgetPercent) / 100) + lostBytes
}

/** Holds the release until the operator intervenes or a newer one appears. */
export function overBudgetError(limit: number, stored: number): OtaError {
  const message = `fetch budget exceeded: the release has used ${stored} of ${limit} bytes`
  return new OtaError('HELD', message, {
    facts: { have: stored, need: limit },
    hint: 'its download routes are inconsistent; it is held until a newer release'
  })
}
