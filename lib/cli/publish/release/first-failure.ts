import { equal } from '../../../core/base/bytes.ts'
import { isOtaError } from '../../../core/base/errors.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { SECOND } from '../../../core/base/units.ts'
import { openFailures, requestFailures } from '../../../publisher/fleet/fetch-failures.ts'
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

/** Shows the output of the first node on which a release failed. It never asks for a passphrase. */
export class FirstFailure {
  readonly #context: CommandContext
  readonly #session: PeerSession
  readonly #release: KnownRelease
  #reader: BoxPair | null = null
  #asked = 0

  constructor(context: CommandContext, session: PeerSession, release: KnownRelease) {
    this.#context = context
    this.#session = session
    this.#release = release
  }

  /** Also proves the command's key to peers, so that a private network shows it the node names. */
  async open(): Promise<void> {
    this.#reader = await openedReaderKey(this.#context)
    if (this.#reader !== null) this.#session.peer.proveReader(this.#reader)
  }

  /** Asks each of `failed` at most once, and prints at most one failure in all. */
  async show(failed: readonly NodeRow[]): Promise<void> {
    const { out } = this.#context
    const { authority, publisher } = this.#session
    for (const node of failed.slice(this.#asked, nodesAskedMax)) {
      this.#asked += 1
      const failure = await this.#fetch(node)
      if (failure === null) continue
      this.#asked = nodesAskedMax
      const { key, name } = node
      const [head, ...rest] = failureLines(failure, authority.trustState, publisher.clock.wallMs())
      const lines = [`first failure, on ${escapeText(name)}: ${head ?? ''}`, ...rest]
      return out.result('first-failure', { key, name, ...failureData(failure) }, lines)
    }
  }

  async #fetch({ key, name, kind }: NodeRow): Promise<ReportedFailure | null> {
    const { out, signal } = this.#context
    const { publisher, peer } = this.#session
    if (kind === 'library') return null
    const query = { node: fromZ32(key), withinMs: answerMs, signal }
    const answer = await requestFailures(publisher.clock, peer, query)
    if (answer?.sealed === null) return null
    if (answer === null || this.#reader === null) {
      if (answer !== null || expectsFailureReports(this.#session)) {
        out.note(`for the output of ${escapeText(name)}, run: ota-publish why ${key.slice(0, 8)}`)
      }
      return null
    }
    try {
      const failures = openFailures(answer.node, answer.sealed, this.#reader)
      return failures.find(({ release }) => equal(release, this.#release.id)) ?? null
    } catch (error) {
      // A node's bad report must not change the result of the command.
      if (!isOtaError(error)) throw error
      out.warn(`cannot read the failures of ${escapeText(name)}: ${escapeText(error.message)}`)
      return null
    }
  }
}
