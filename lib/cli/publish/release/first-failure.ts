import { equal } from '../../../core/base/bytes.ts'
import { isOtaError, attempt } from '../../../core/base/errors.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { SECOND } from '../../../core/base/units.ts'
import { withNodeName, type KnownNodes } from '../../../publisher/dashboard/page/wording.ts'
import {
  isSilentProgram,
  openFailures,
  requestFailures
} from '../../../publisher/fleet/fetch-failures.ts'
import type { NodeRow } from '../../../publisher/fleet/types.ts'
import type { PeerSession } from '../../../publisher/network/peer-session.ts'
import { isPrivate } from '../../../core/records/authority/privacy.ts'
import type { ReportedFailure } from '../../../core/records/failure-report.ts'
import type { BoxPair } from '../../../core/trust/private/box.ts'
import type { KnownRelease } from '../../../core/trust/state/known-statement.ts'
import { fromZ32 } from '../../../core/trust/z32.ts'
import type { CommandContext } from '../../shared/program.ts'
import { openedReaderKey } from '../open-reader.ts'
import { failureData, failureLines } from '../output/failures.ts'
import { remedy } from '../../../core/problems/problem.ts'

/** Returns the failure that it has printed, with its node's key. `fleet` lets a hint name the node. */
type FailurePrinter = (
  failed: readonly NodeRow[],
  fleet?: KnownNodes
) => Promise<(ReportedFailure & { readonly key: string }) | null>

const answerMs = 4 * SECOND
/** Later nodes are asked only if the earlier ones have nothing to show. */
const nodesAskedMax = 3

/** Only then is it worth keeping a reader key in memory while a rollout is followed. */
export function expectsFailureReports({ authority, network, peer }: PeerSession): boolean {
  const { trust } = authority.trustState
  if (network === null || trust === null) return false
  const statuses = peer.gossip?.status.table.list() ?? []
  return isPrivate(trust.body) || statuses.some(({ report }) => report.sharesFailures === true)
}

/**
 * Returns a function that shows the output of the first node on which a release failed. It asks each
 * node at most once, prints at most one failure in all, and never asks for a passphrase.
 */
export async function firstFailurePrinter(
  context: CommandContext,
  session: PeerSession,
  { id }: KnownRelease
): Promise<FailurePrinter> {
  const reader = await openedReaderKey(context)
  // A private network shows node names only to a peer that has proved its key.
  if (reader !== null) session.peer.proveReader(reader)
  return failurePrinter(
    context,
    session,
    reader,
    ({ release, source }) => equal(release, id) && source !== 'variables'
  )
}

/** The same for any failure that `isWanted`. */
export function failurePrinter(
  { out, signal }: CommandContext,
  session: PeerSession,
  reader: BoxPair | null,
  isWanted: (failure: ReportedFailure) => boolean
): FailurePrinter {
  const { publisher, authority, peer } = session

  const fetchFailure = async (
    row: NodeRow,
    fleet?: KnownNodes
  ): Promise<ReportedFailure | null> => {
    if (isSilentProgram(row)) return null
    const { key, name } = row
    const query = { node: fromZ32(key), withinMs: answerMs, signal }
    const answer = await requestFailures(publisher.clock, peer, query)
    if (answer?.sealed === null) return null
    if (answer === null || reader === null) {
      if (answer !== null || expectsFailureReports(session)) {
        const why = remedy(`for the output of ${name}`, { kind: 'why', node: key.slice(0, 8) })
        out.note(
          `${escapeText(why.purpose)}, run: ${fleet ? withNodeName(why, fleet) : why.command}`
        )
      }
      return null
    }
    const { node, sealed } = answer
    const failures = attempt(() => openFailures(node, sealed, reader))
    if (!isOtaError(failures)) return failures.find(isWanted) ?? null
    // A node's bad report must not change the result of the command.
    out.warn(`cannot read the failures of ${escapeText(name)}: ${escapeText(failures.message)}`)
    return null
  }

  let asked = 0
  return async (failed, fleet) => {
    for (const node of failed.slice(asked, nodesAskedMax)) {
      asked += 1
      const failure = await fetchFailure(node, fleet)
      if (failure === null) continue
      asked = nodesAskedMax
      const { key, name } = node
      const [head, ...rest] = failureLines(failure, authority.trustState, publisher.clock.wallMs())
      const lines = [`first failure, on ${escapeText(name)}: ${head ?? ''}`, ...rest]
      out.result('first-failure', { key, name, ...failureData(failure) }, lines)
      return { ...failure, key }
    }
    return null
  }
}
