/** Seeds a published release and reports its rollout. */
import { pluralize } from '../../../core/base/format-text.ts'
import { sleep } from '../../../core/base/sleep.ts'
import { SECOND, MINUTE } from '../../../core/base/units.ts'
import { requireRelease } from '../../../publisher/drafts/release.ts'
import { draftFromStatement, draftName, type Draft } from '../../../publisher/drafts/request.ts'
import type { PeerSession } from '../../../publisher/network/peer-session.ts'
import {
  lastVerdict,
  timeoutMessage,
  rolloutVerdict,
  type RolloutVerdict
} from '../../../publisher/release/rollout-result.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { countCoreCopies } from '../../../publisher/network/release-cores.ts'
import { isLockWanted } from '../../../publisher/home/home-locks.ts'
import { releaseOf } from '../../../publisher/operations/propose.ts'
import { equal, toHex } from '../../../core/base/bytes.ts'
import type { NodeList, NodeRow, RolloutSummary } from '../../../publisher/fleet/types.ts'
import { combineChecks, endChecks } from '../../../publisher/fleet/node-rows.ts'
import { countedNodes } from '../../../publisher/fleet/rollout-state.ts'
import { problemsOf } from '../../../publisher/fleet/snapshot.ts'
import { recordFailures } from '../../../publisher/guards/failed-releases.ts'
import { RolloutObserver, type ChannelStatus } from '../../../publisher/fleet/rollout-observer.ts'
import { ClashWatcher, knowledgeOf } from '../../../publisher/operations/settle-clash.ts'
import { confirmSuccess } from '../../../publisher/release/confirm-success.ts'
import { restoreCores } from '../../../publisher/operations/published-trees.ts'
import { measuredPause } from '../../../publisher/estimate/pauses.ts'
import { blockingRelease, wasSkippedForNewer } from '../../../publisher/release/queue.ts'
import { warnIfOnlyPeer } from '../../../publisher/release/roll-call.ts'
import { releaseName } from '../../../publisher/release/select.ts'
import type { KnownRelease } from '../../../core/trust/state/known-statement.ts'
import { conflictingReleases } from '../../../core/trust/state/release-order.ts'
import { toZ32, toShortZ32 } from '../../../core/trust/z32.ts'
import type { OutputValue } from '../../shared/output.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { openKey, type Passphrases } from '../open-key.ts'
import { approvalRows, rolloutData, rolloutDigest } from '../output/rollout.ts'
import { RolloutPrinter } from '../output/rollout-printer.ts'
import type { FleetView } from '../output/rollout-screen.ts'
import { expectsFailureReports, firstFailurePrinter } from './first-failure.ts'
import {
  copyingEndsMs,
  copyLines,
  fewestCopies,
  findCopies,
  standingHalt,
  type PlatformCopies
} from './release-copies.ts'
import { coresOf } from '../../../core/records/authority/platforms.ts'
import { trustFacts } from '../../../core/problems/facts.ts'

const POLL_MS = SECOND / 2
/** Time for the failed nodes' reasons to arrive after the verdict. */
const REASONS_MS = 2 * SECOND
/** Time for a node that is still rolling back to report its failure. */
const ROLLBACK_MS = 15 * SECOND
/** Time for nodes to redial a seeder that has paused. */
const CONNECT_MS = 15 * SECOND
/** Time for the nodes' first reports, before those without one are listed as unknown. */
const STATUS_MS = 3 * SECOND

export interface FollowedRelease {
  readonly draft: Draft
  readonly origin: ReleaseOrigin
  /** For signing it again. They are wiped once the rollout has ended. */
  readonly passphrases: Passphrases
}

type Data = Readonly<Record<string, OutputValue>>
type Ending = CommandResult & { readonly data: Data }

/**
 * Runs until it is stopped or `--timeout` passes. It also ends with the rollout if `--wait` is set
 * or another command is seeding, and after enough copies with `--seeds`. If another job has used the
 * release's number, it follows the release that has the files in the end.
 */
export async function followRelease(
  context: CommandContext,
  session: PeerSession,
  followed: FollowedRelease,
  first: Data
): Promise<CommandResult> {
  const { flags, out, timeoutMs } = context
  const { publisher, authority, peer } = session
  const { draft, passphrases } = followed
  const observer = new RolloutObserver(publisher, authority, peer)
  await observer.load()
  const watcher = new ClashWatcher(context, session, {
    release: requireRelease(authority.trustState, draft.id),
    observer,
    openKey: (info, draws) => openKey(context, publisher, info, { passphrases, draws })
  })
  const limitMs = timeoutMs ?? (flags.has('seeds') ? 10 * MINUTE : Infinity)
  const watch = { ...followed, observer, watcher, endMs: publisher.clock.steadyMs() + limitMs }
  if (!flags.has('seeds')) {
    const address = peer.gossip?.address() ?? null
    const at = address === null ? '' : ` at ${address}`
    if (session.isSeeder)
      out.result('seed', { address }, `seeding${at}; Ctrl-C stops seeding, not the rollout`)
  }
  const follow = flags.has('seeds') ? seedUntilCopied : followRollout
  for (let data = first; ;) {
    const before = watcher.release
    const result =
      (await follow(context, session, watch, data)) ?? (await settle(context, session, watch, data))
    if (result !== null) return withReplacementAllowed(context, session, watcher.release, result)
    const { id, body } = watcher.release
    if (equal(id, before.id)) continue
    const published = first['published'] === true || watcher.hasPublished
    data = { ...first, release: id, seq: body.seq, label: body.label, published, first: draft.id }
    out.result('release', data, `now following ${releaseName(watcher.release)}, number ${body.seq}`)
    await restoreCores(context, session, watcher.release)
  }
}

/** In CI, a build that gives way to a newer one has not failed. The result stays `replaced`. */
function withReplacementAllowed(
  { flags, out }: CommandContext,
  session: PeerSession,
  release: KnownRelease,
  result: Ending
): CommandResult {
  const { data } = result
  const isAllowed = flags.isGiven('allow-replaced') && data['result'] === 'replaced'
  if (!isAllowed || !wasSkippedForNewer(knowledgeOf(session), release)) return result
  out.note(
    session.peer.pool.aggregate(toHex(release.id)).n === 0
      ? `no node installed ${releaseName(release)}: a newer build replaced it in the queue`
      : `${releaseName(release)} worked where it ran, and a newer build replaced it before its rollout completed`
  )
  return { data }
}

interface Watch extends FollowedRelease {
  readonly observer: RolloutObserver
  readonly watcher: ClashWatcher
  readonly endMs: number
}

/** Returns null once the clash is over and the files can be installed. */
async function settle(
  context: CommandContext,
  { publisher: { clock } }: PeerSession,
  { watcher, endMs }: Watch,
  data: Data
): Promise<Ending | null> {
  const { signal } = context
  let verdict = await watcher.update()
  while (verdict === 'pending' && clock.steadyMs() < endMs) {
    await sleep(clock, POLL_MS, signal)
    signal.throwIfAborted()
    verdict = await watcher.update()
  }
  if (verdict === 'pending') verdict = watcher.giveUp()
  if (verdict === null) return null
  const { result, summary, code, message } = verdict
  return { data: { ...data, result, summary }, ...(code !== null && { code }), message }
}

/** Returns null if the release turns out to share its number. */
async function followRollout(
  context: CommandContext,
  session: PeerSession,
  { origin, passphrases, observer, watcher, endMs }: Watch,
  data: Data
): Promise<Ending | null> {
  const { flags, out, signal } = context
  const { publisher, authority, peer } = session
  const { clock } = publisher
  const { release } = watcher
  const progress = new ReleaseProgress(context, session, { release, origin, observer })
  const showFailure = await firstFailurePrinter(context, session, release)
  let verdict: RolloutVerdict | null = null
  let success: RolloutVerdict | null = null
  let hasEnded = false
  while (!signal.aborted && clock.steadyMs() < endMs) {
    if (!hasEnded && watcher.find() !== null) return null
    verdict = await progress.update()
    if (verdict?.code === null) {
      success ??= await confirmSuccess(
        context,
        { publisher, authority, peer, observer },
        release,
        verdict
      )
      verdict = success
    }
    if (verdict !== null && isFailure(verdict))
      await showFailure(progress.failedNodes, observer.nodes.read())
    if (verdict !== null && (flags.has('wait') || !session.isSeeder)) break
    hasEnded ||= verdict !== null && verdict.result !== 'stalled'
    if (hasEnded) passphrases.wipe()
    await sleep(clock, POLL_MS, signal)
  }
  if (verdict === null && !signal.aborted) verdict = progress.concludeEarly()
  else if (verdict?.code === null) await progress.update()
  else if (verdict?.result === 'halted') {
    peer.gossip?.status.poll()
    const lastMs = clock.steadyMs() + (expectsFailureReports(session) ? ROLLBACK_MS : 0)
    do {
      await sleep(clock, REASONS_MS, signal)
      const later = await progress.update()
      if (later?.result === 'halted') verdict = later
    } while (progress.failedNodes.length === 0 && clock.steadyMs() < lastMs && !signal.aborted)
    await showFailure(progress.failedNodes, observer.nodes.read())
  }
  const isUnfinished = verdict === null || verdict.result === 'stalled'
  if (session.isSeeder && !progress.isCopied && isUnfinished) {
    out.warn(
      'this machine has the only copy of the release; nodes cannot install it until you run: ota-publish seed'
    )
  }
  if (session.isSeeder && isUnfinished && !observer.isFirst(release))
    await warnIfOnlyPeer(context, session, release.body, observer.nodes.read())
  const { result = null, summary = null, lacking = [] } = verdict ?? {}
  const { processes } = progress
  const pause = measuredPause(observer.nodes.read().nodes, toZ32(release.id))
  progress.end()
  const final = {
    data: { ...data, result, summary, processes, pause, ...(verdict?.code === null && { lacking }) }
  }
  if (!flags.has('wait')) return final
  if (verdict === null) return { ...final, code: 'TIMEOUT', message: timeoutMessage(release) }
  const { code, message } = verdict
  return code === null ? final : { ...final, code, message }
}

function isFailure({ result }: RolloutVerdict): boolean {
  return result === 'halted' || result === 'failed' || result === 'stalled'
}

/**
 * Waits for `--seeds` copies, or for a halt. Counting needs the store, which it gives up when asked.
 * Returns null if the release turns out to share its number.
 */
async function seedUntilCopied(
  context: CommandContext,
  session: PeerSession,
  { watcher, observer, endMs }: Watch,
  data: Data
): Promise<Ending | null> {
  const { out, signal, flags } = context
  const { publisher, peer } = session
  const { clock } = publisher
  const draft = draftFromStatement(watcher.release.statement)
  const { artifacts } = releaseOf(draft)
  const need = flags.count('seeds', 1, 64) ?? 1
  let holders: readonly PlatformCopies[] = []
  let halt = null as RolloutVerdict | null
  let [lastMs, haltedMs] = [endMs, Infinity]
  const isDone = (): boolean =>
    fewestCopies(holders) >= need || clock.steadyMs() >= lastMs || watcher.find() !== null
  const count = async (): Promise<void> => {
    const earliestMs = clock.steadyMs() + CONNECT_MS
    do {
      await sleep(clock, POLL_MS, signal)
      signal.throwIfAborted()
      const list = observer.nodes.read()
      holders = findCopies(peer, artifacts, list)
      out.progress('waiting for copies', `${fewestCopies(holders)} of ${need}`)
      halt = findHalt(observer, watcher.release, list, halt)
      haltedMs = halt === null ? Infinity : Math.min(haltedMs, clock.steadyMs())
      const uploadedMs = peer.store.lastUploadMs(artifacts.flatMap(coresOf))
      // Peers that already have it must get the time to connect and say so.
      lastMs = Math.min(endMs, Math.max(earliestMs, copyingEndsMs(haltedMs, uploadedMs)))
    } while (!isDone() && !(await isLockWanted(publisher, 'store')))
    if (fewestCopies(holders) >= need) await watcher.confirm()
  }
  while (!isDone()) {
    await session.withStore('online', count)
    if (!isDone()) await sleep(clock, Math.min(15 * SECOND, lastMs - clock.steadyMs()), signal)
  }
  if (watcher.find() !== null) return null
  const { release } = watcher
  if (halt === null && session.isSeeder && !observer.isFirst(release))
    await warnIfOnlyPeer(context, session, release.body, observer.nodes.read())
  const have = fewestCopies(holders)
  const counted = { ...data, copies: have, holders }
  for (const line of copyLines(holders, release.id, observer.nodes.read())) out.note(line)
  if (have >= need) {
    out.note(`${pluralize(have, 'peer')} with a full copy`)
    return { data: counted }
  }
  if (halt !== null) {
    const { result, summary, message } = halt
    return { data: { ...counted, have, need, result, summary }, code: 'HALTED', message }
  }
  throw new OtaError(
    'NOT_SEEDED',
    `${draftName(draft)} is published, but has ${have} of ${need} full copies elsewhere`,
    {
      hint: 'run the command again, or keep "ota-publish seed" running',
      facts: { have, need }
    }
  )
}

function findHalt(
  observer: RolloutObserver,
  release: KnownRelease,
  list: NodeList,
  earlier: RolloutVerdict | null
): RolloutVerdict | null {
  const status = observer.poll(list).find(({ channel }) => channel === release.body.channel)
  const verdict = rolloutVerdict(release, status, observer.outcomeOf(release))
  return standingHalt(earlier, verdict, status?.state)
}

/** Polls the fleet, and shows its problems and the rollout of the release's channel. */
class ReleaseProgress {
  /** What has judged each process. It is kept when the nodes leave the release. */
  processes: NonNullable<RolloutSummary['processes']> = []
  /** The nodes on which the release has failed, in the order in which that became known. */
  readonly failedNodes: NodeRow[] = []
  readonly #context: CommandContext
  readonly #session: PeerSession
  readonly #release: KnownRelease
  readonly #origin: ReleaseOrigin
  readonly #observer: RolloutObserver
  readonly #printer: RolloutPrinter
  readonly #startedMs: number
  /** The last view, which the summary is made from. */
  #view: FleetView | null = null
  #digest = ''
  #ownText: string | null = null
  #blocking: KnownRelease | null = null
  #isCopied = false
  readonly #reported = new Set<string>()

  constructor(
    context: CommandContext,
    session: PeerSession,
    { release, origin, observer }: Pick<Watch, 'origin' | 'observer'> & { release: KnownRelease }
  ) {
    this.#context = context
    this.#session = session
    this.#release = release
    this.#origin = origin
    this.#observer = observer
    this.#startedMs = session.publisher.clock.steadyMs()
    this.#printer = new RolloutPrinter(context.out)
  }

  async update(): Promise<RolloutVerdict | null> {
    const { publisher, authority } = this.#session
    const release = this.#release
    const list = this.#observer.nodes.read()
    const channels = this.#observer.poll(list)
    const status = channels.find(({ channel }) => channel === release.body.channel)
    const verdict = rolloutVerdict(release, status, this.#observer.outcomeOf(release))
    this.#isCopied ||= this.#hasCopy(list)
    if (status === undefined) return verdict
    const processes = combineChecks(countedNodes(status.nodeRows), toZ32(release.id))
    this.processes = processes.length > 0 ? processes : endChecks(this.processes)
    const { connectedForMs } = this.#observer.nodes
    const isConnecting =
      status.nodeRows.length === 0
        ? connectedForMs < CONNECT_MS
        : connectedForMs < STATUS_MS &&
          status.nodeRows.some(({ kind, unconfirmed }) => kind === null || unconfirmed)
    // Until a node reports on this release, the status may show one with a shared number.
    const isOutdated = conflictingReleases(authority.trustState, status.release).length > 0
    if (
      status.state === 'unknown' ||
      (isOutdated && verdict === null) ||
      (isConnecting && (verdict === null || status.nodeRows.length === 0))
    ) {
      // A summary must not repeat a view from before the nodes fell silent.
      if (status.state === 'unknown')
        this.#view = { ...list, problems: [], rollouts: [status.progress] }
      if (publisher.clock.steadyMs() >= this.#startedMs + 2 * STATUS_MS || this.#context.out.isLive)
        this.#context.out.progress('waiting for nodes', '')
    } else {
      const blocking = blockingRelease(authority.trustState, release, status)
      this.#printQueue(blocking)
      const problems = problemsOf(channels, trustFacts(authority.trustState, list.atMs))
      const ownText = this.#ownLine(status, verdict, blocking)
      const rollouts = ownText === null ? [status.progress] : []
      this.#view = { ...list, problems, rollouts }
      this.#print(this.#view, status, ownText, verdict)
      this.#noteFailures(status)
    }
    await recordFailures(publisher, authority.trustState, this.#observer, [status])
    return verdict
  }

  /** The verdict, if any, once `--timeout` has passed. */
  concludeEarly(): RolloutVerdict | null {
    const [release, observer] = [this.#release, this.#observer]
    const status = observer.poll().find(({ channel }) => channel === release.body.channel)
    return lastVerdict(release, status, observer.outcomeOf(release))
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

  /** Prints the summary. */
  end(): void {
    if (this.#view !== null && this.#view.rollouts.length > 0) this.#printer.end(this.#view)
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

  /** What to say if the channel's status is not about the rollout that this command awaits. */
  #ownLine(
    status: ChannelStatus,
    verdict: RolloutVerdict | null,
    blocking: KnownRelease | null
  ): string | null {
    if (verdict !== null) {
      if (equal(status.release.id, this.#release.id)) return null
      const ending = verdict.result === 'completed' ? 'is complete' : `was ${verdict.result}`
      return `${releaseName(this.#release)} ${ending}; the channel is now at ${releaseName(status.release)}.`
    }
    // The nodes' reports can name an earlier rollout before its first evidence, and after its end.
    if (blocking === null || equal(blocking.id, status.release.id)) return null
    const hasBegun = this.#session.peer.pool.aggregate(toHex(blocking.id)).n > 0
    if (hasBegun || this.#observer.outcomeOf(blocking) !== null) return null
    return `${releaseName(blocking)} is rolling out; no node has reported on it yet.`
  }

  #print(
    view: FleetView,
    status: ChannelStatus,
    ownText: string | null,
    verdict: RolloutVerdict | null
  ): void {
    const context = this.#context
    const { out, flags } = context
    const isEnding = verdict !== null && (flags.has('wait') || !this.#session.isSeeder)
    // A log gets the result only once, in the summary.
    if (!isEnding || out.isLive || out.options.json)
      this.#printer.show(view, () => approvalRows(context, status))
    const digest = `${rolloutDigest(context, status)} ${ownText}`
    const isNew = out.options.json ? digest !== this.#digest : ownText !== this.#ownText
    if (isNew) out.result('rollout', rolloutData(status), ownText)
    this.#digest = digest
    this.#ownText = ownText
  }

  /** People read of failures in the list of problems. */
  #noteFailures({ nodeRows }: ChannelStatus): void {
    const id = toZ32(this.#release.id)
    const { out } = this.#context
    const hasMembers = nodeRows.some(({ member }) => member)
    for (const row of nodeRows) {
      const { key, name, state, target, detail, reason } = row
      if (state !== 'failed' || target !== id || this.#reported.has(key)) continue
      this.#reported.add(key)
      const follower = row.follower === true && hasMembers
      if (!follower) this.failedNodes.push(row)
      const code = reason?.code ?? null
      if (follower) out.result('node-failed', { key, name, detail, code, follower }, null)
      else out.result('node-failed', { key, name, detail, code }, null)
    }
  }
}

/** What a release was made from, which decides how it can be made again. */
export type ReleaseOrigin = 'files' | 'request' | 'rollback'

/** Says how to end the rollout that a release is queued behind. */
export function skipQueueHint(origin: ReleaseOrigin, { id }: KnownRelease): string {
  const flag = `--supersedes ${toShortZ32(id)}`
  if (origin === 'rollback') return `to skip the queue, run: ota-publish abort ${toShortZ32(id)}`
  return origin === 'files'
    ? `to skip the queue, repeat this command with ${flag}`
    : `to skip the queue, repeat the command that drafted it with ${flag}`
}
