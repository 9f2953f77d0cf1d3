import { equal } from '../../../core/base/bytes.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { SECOND } from '../../../core/base/units.ts'
import { describeReason } from '../../../publisher/fleet/node-rows.ts'
import type { NodeList, NodeRow } from '../../../publisher/fleet/types.ts'
import { recordFailures } from '../../../publisher/guards/failed-releases.ts'
import type { PeerSession } from '../../../publisher/network/peer-session.ts'
import { countCoreCopies } from '../../../publisher/network/release-cores.ts'
import { RolloutObserver, type ChannelStatus } from '../../../publisher/network/rollout-observer.ts'
import { blockingRelease } from '../../../publisher/release/queue.ts'
import { rolloutVerdict, type RolloutVerdict } from '../../../publisher/release/rollout-result.ts'
import { releaseName } from '../../../publisher/release/select.ts'
import type { KnownRelease } from '../../../core/trust/state/known-statement.ts'
import { toZ32 } from '../../../core/trust/z32.ts'
import type { CommandContext } from '../../shared/program.ts'
import { ChangeFilter } from '../output/change-filter.ts'
import { coverageLine } from '../output/nodes.ts'
import { timeLeftText } from '../output/plan.ts'
import { rolloutData, rolloutLines } from '../output/rollout.ts'
import { skipQueueHint, type ReleaseOrigin } from './skip-queue.ts'

/** Time for nodes to redial a seeder that has paused. */
const CONNECT_MS = 15 * SECOND
/** Time for the first status report, before nodes are listed from the census alone. */
const STATUS_MS = 3 * SECOND
const FAILURES_SHOWN = 10

/**
 * Shows the channel's state: in place on a terminal, and otherwise when it changes. Prints each
 * node's failure once.
 */
export class ReleaseProgress {
  readonly #context: CommandContext
  readonly #session: PeerSession
  readonly #release: KnownRelease
  readonly #origin: ReleaseOrigin
  readonly #observer: RolloutObserver
  readonly #failed = new Map<string, NodeRow>()
  readonly #changes = new ChangeFilter()
  #printed = ''
  #blocking: KnownRelease | null = null
  /** The status that a terminal shows in place. */
  #live: readonly string[] = []
  #isCopied = false

  constructor(
    context: CommandContext,
    session: PeerSession,
    release: KnownRelease,
    origin: ReleaseOrigin
  ) {
    this.#context = context
    this.#session = session
    this.#release = release
    this.#origin = origin
    this.#observer = new RolloutObserver(session.publisher, session.authority, session.peer)
  }

  async update(): Promise<RolloutVerdict | null> {
    const { publisher, authority } = this.#session
    const release = this.#release
    const list = this.#observer.nodes.read()
    const status = this.#observer.poll(list).find(({ channel }) => channel === release.body.channel)
    const verdict = rolloutVerdict(release, status, this.#observer.outcomeOf(release))
    this.#isCopied ||= this.#hasCopy(list)
    if (status === undefined) return verdict
    const { connectedForMs } = this.#observer.nodes
    const isConnecting =
      status.nodeRows.length === 0
        ? connectedForMs < CONNECT_MS
        : connectedForMs < STATUS_MS && status.nodeRows.every(({ kind }) => kind === null)
    if (
      status.state === 'unknown' ||
      (isConnecting && (verdict === null || status.nodeRows.length === 0))
    ) {
      this.#live = []
      this.#context.out.progress('waiting for nodes', '')
    } else {
      const blocking = blockingRelease(authority.trustState, release, status)
      this.#printQueue(blocking)
      this.#printStatus(status, list, verdict === null ? blocking : null)
      this.#printFailures(status)
    }
    await recordFailures(publisher, authority.trustState, this.#observer, [status])
    return verdict
  }

  /** The nodes on which the release has failed, in the order in which that became known. */
  get failedNodes(): readonly NodeRow[] {
    return [...this.#failed.values()]
  }

  /** Whether another machine has been seen with the release's files. */
  get isCopied(): boolean {
    return this.#isCopied
  }

  #hasCopy({ nodes }: NodeList): boolean {
    const { peer, hasStore } = this.#session
    const id = toZ32(this.#release.id)
    if (nodes.some(({ release }) => release === id)) return true
    return hasStore && countCoreCopies(peer, this.#release.body.artifacts).trees > 0
  }

  /** Leaves the last status on the terminal. */
  end(): void {
    if (this.#live.length > 0) this.#context.out.result('rollout', {}, this.#live)
  }

  #printQueue(blocking: KnownRelease | null): void {
    if (blocking === null || releaseName(blocking) === releaseName(this.#blocking ?? this.#release))
      return
    this.#blocking = blocking
    const { out } = this.#context
    out.note(
      `${releaseName(this.#release)} is queued behind the rollout of ${releaseName(blocking)}`
    )
    out.note(`  ${skipQueueHint(this.#origin, blocking)}`)
  }

  #printStatus(status: ChannelStatus, list: NodeList, blocking: KnownRelease | null): void {
    const { out } = this.#context
    // Until the earlier rollout has reports, the status mistakes this release for the live one.
    const isEarly = blocking !== null && !equal(blocking.id, status.release.id)
    // The first line holds counters that change with every report.
    const lines = isEarly
      ? [`  ${releaseName(blocking)} is rolling out; no node has reported on it yet.`]
      : rolloutLines(this.#context, status).slice(1)
    const left = isEarly ? null : timeLeftText(status.progress)
    const live = [...lines, `  ${left === null ? '' : `${left}; `}${coverageLine(list)}`]
    if (out.status(live)) {
      this.#live = live
      return
    }
    const text = [status.state, status.view.failures, ...lines].join()
    const isNew = this.#changes.isNew(status, lines) || out.options.json
    if (!isNew || text === this.#printed) return
    this.#printed = text
    out.result('rollout', rolloutData(status), lines)
  }

  #printFailures(status: ChannelStatus): void {
    const { out } = this.#context
    const id = toZ32(this.#release.id)
    for (const row of status.nodeRows) {
      const { key, name, state, target, detail, reason } = row
      if (state !== 'failed' || target !== id || this.#failed.has(key)) continue
      const { size } = this.#failed.set(key, row)
      const text =
        size > FAILURES_SHOWN
          ? null
          : `  failed on ${escapeText(name)}: ${escapeText(reason === null ? detail : describeReason(reason))}`
      out.result('node-failed', { key, name, detail, code: reason?.code ?? null }, text)
      if (size === FAILURES_SHOWN + 1) out.note('more nodes failed: see ota-publish nodes')
    }
  }
}
