/** Asks a node over gossip for its recent failures, and decrypts the answer, which only signers can read. */

import { equal, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { Clock } from '../../core/base/ports.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import { decodeFailureReport, type ReportedFailure } from '../../core/records/failure-report.ts'
import type { FailureAnswer } from '../../core/records/frames/failures.ts'
import type { BoxPair } from '../../core/trust/private/box.ts'
import { openSealed } from '../../core/trust/private/readers.ts'
import type { PublisherPeer } from '../network/publisher-peer.ts'
import type { NodeRow } from './types.ts'

const pollMs = SECOND / 10
/** Within the rate at which peers relay requests. */
const retryMs = 3 * SECOND

interface FailureQuery {
  readonly node: Bytes
  readonly withinMs: number
  readonly signal: AbortSignal
}

/** An older library would not answer a request at all. */
export function isSilentProgram({ kind, withholdsFailures }: NodeRow): boolean {
  return kind === 'library' && withholdsFailures === true
}

/** Asks a node until it answers. Returns null if it does not in time. */
export async function requestFailures(
  clock: Clock,
  peer: Pick<PublisherPeer, 'gossip'>,
  { node, withinMs, signal }: FailureQuery
): Promise<FailureAnswer | null> {
  const answers: FailureAnswer[] = []
  const endMs = clock.steadyMs() + withinMs
  let nextMs = -Infinity
  while (answers.length === 0 && clock.steadyMs() < endMs && !signal.aborted) {
    if (clock.steadyMs() >= nextMs) {
      nextMs = clock.steadyMs() + retryMs
      peer.gossip?.failures.request(node, (answer) => answers.push(answer))
    }
    await sleep(clock, pollMs, signal)
  }
  return answers[0] ?? null
}

/** Throws `NO_KEY` if the report is not for `reader`, and otherwise as `decodeFailureReport`. */
export function openFailures(
  node: Bytes,
  sealed: Bytes,
  reader: BoxPair
): readonly ReportedFailure[] {
  const bytes = openSealed(sealed, reader)
  if (bytes === null) {
    throw new OtaError('NO_KEY', "the node's report is not encrypted for this key", {
      hint: 'use a root, release or enrol key of the trust that the node has'
    })
  }
  const report = decodeFailureReport(bytes)
  if (equal(report.node, node)) return report.failures
  throw new OtaError('BAD_SIGNATURE', 'the node sent the report of another node')
}
