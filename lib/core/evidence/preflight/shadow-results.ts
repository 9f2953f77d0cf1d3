/**
 * Counts the results of shadow runs: test starts of a release, without traffic or a network, that the first
 * nodes of the rollout order make before any node upgrades. A rank is a position in that order.
 */

import type { Cause } from '../../records/evidence/types.ts'
import { soleRecord, type SignerRecords } from './ranked-records.ts'

/** One node's result of running the release in a shadow. */
export interface ShadowPayload {
  readonly result: 'ok' | 'fail' | 'unable'
  readonly cause: Cause
  /** The node's operator. Failures under one operator may share a local cause. */
  readonly operator: string
}

/** The combined results of the first nodes in the rollout order that could run a shadow. */
export interface ShadowSummary {
  readonly ok: number
  readonly failed: number
  /** Nodes that could not run a shadow. They neither pass nor fail. */
  readonly unable: number
  /** Distinct operators among the failures. */
  readonly operators: number
  /** Distinct failure causes, sorted. */
  readonly causes: readonly Cause[]
}

export const noShadows: ShadowSummary = { ok: 0, failed: 0, unable: 0, operators: 0, causes: [] }

/** Maximum results stored per rollout, including `unable` ones. */
export const shadowsMax = 128
/** Once this many earlier nodes were unable to run a shadow, later ones do not try. */
const unableMax = 64

/** Counts only the `first` lowest-ranked nodes that could run a shadow. */
export function summariseShadows(
  signers: readonly SignerRecords<ShadowPayload>[],
  first: number
): ShadowSummary {
  const results = signers.flatMap((signer) => soleRecord(signer)?.payload ?? [])
  const counted = results.filter(({ result }) => result !== 'unable').slice(0, first)
  const failed = counted.filter(({ result }) => result === 'fail')
  return {
    ok: counted.length - failed.length,
    failed: failed.length,
    unable: results.length - results.filter(({ result }) => result !== 'unable').length,
    operators: new Set(failed.map(({ operator }) => operator)).size,
    causes: [...new Set(failed.map(({ cause }) => cause))].toSorted()
  }
}

/** Whether a shadow run by the node at `rank` is still needed. */
export function lacksShadow(
  signers: readonly SignerRecords<ShadowPayload>[],
  { rank, first }: { readonly rank: bigint; readonly first: number }
): boolean {
  const earlier = signers.filter((signer) => signer.rank < rank)
  const unable = earlier.filter((signer) => soleRecord(signer)?.payload.result === 'unable').length
  return earlier.length - unable < first && unable < unableMax
}
