/** Seeds a published release and reports its rollout. */
import { escapeText, pluralize } from '../../../base/format-text.ts'
import { sleep } from '../../../base/sleep.ts'
import { SECOND, MINUTE } from '../../../base/units.ts'
import { rolloutData, rolloutLines } from '../output/rollout.ts'
import type { OutputValue } from '../../shared/output.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { requireRelease } from '../../../publish/drafts/release.ts'
import { draftName, type Draft } from '../../../publish/drafts/request.ts'
import { describeReason } from '../../../publish/fleet/node-rows.ts'
import type { PeerSession } from '../../../publish/network/peer-session.ts'
import { RolloutObserver, type ChannelStatus } from '../../../publish/network/rollout-observer.ts'
import { rolloutResult, type RolloutResult } from '../../../publish/release/rollout-result.ts'
import { releaseName } from '../../../publish/release/select.ts'
import type { KnownRelease } from '../../../trust/state/known-statement.ts'
import { compareOrder } from '../../../trust/state/release-order.ts'
import { toZ32 } from '../../../trust/z32.ts'
import { OtaError } from '../../../base/errors.ts'
import { countCoreCopies } from '../../../publish/network/release-cores.ts'
import { isLockWanted } from '../../../publish/home-locks.ts'
import { releaseOf } from '../../../publish/operations/propose.ts'

const POLL_MS = SECOND / 2
/** Time for the failed nodes' reasons to arrive after the verdict. */
const REASONS_MS = 2 * SECOND
/** Time for nodes to redial a seeder that has paused. */
const CONNECT_MS = 15 * SECOND
const FAILURES_SHOWN = 10

/**
 * Runs until it is stopped or `--timeout` passes. It also ends with the rollout if `--wait` is set
 * or another command is seeding, and after enough copies with `--seeds`.
 */
export async function followRelease(
  context: CommandContext,
  session: PeerSession,
  draft: Draft,
  data: Readonly<Record<string, OutputValue>>
): Promise<CommandResult> {
  const { flags, out, signal } = context
  const { publisher, authority, peer } = session
  const { clock } = publisher
  if (flags.has('seeds')) {
    const whole = await seedUntilCopied(context, session, draft)
    out.note(`${pluralize(whole, 'peer')} with a full copy`)
    return { data: { ...data, copies: whole } }
  }
  const address = peer.gossip?.address() ?? null
  if (!session.isSeeder) out.note('another command of this home is seeding it')
  else
    out.result(
      'seed',
      { address },
      `seeding${address === null ? '' : ` at ${address}`}; Ctrl-C stops seeding, not the rollout`
    )
  const release = requireRelease(authority.trustState, draft.id)
  const progress = new ReleaseProgress(context, session, release)
  const endMs = clock.steadyMs() + (context.timeoutMs ?? Infinity)
  let result: RolloutResult | null = null
  while (!signal.aborted && clock.steadyMs() < endMs) {
    result = progress.update()
    if (result !== null && (flags.has('wait') || !session.isSeeder)) break
    await sleep(clock, POLL_MS, signal)
  }
  if (result === 'halted') {
    peer.gossip?.status.poll()
    await sleep(clock, REASONS_MS, signal)
    progress.update()
  }
  const final = { data: { ...data, result } }
  if (result === 'completed' || !flags.has('wait')) return final
  const name = `release ${releaseName(release)}`
  if (result === null) {
    return {
      ...final,
      code: 'TIMEOUT',
      message: `${name} is published, but its rollout has not ended`
    }
  }
  if (result === 'failed')
    return { ...final, code: 'HEALTH_FAILED', message: `${name} failed to install` }
  return { ...final, code: 'HALTED', message: `${name} was ${result}` }
}

/** Waits for `--seeds` copies. Counting needs the store, which it gives up when asked. */
async function seedUntilCopied(
  context: CommandContext,
  session: PeerSession,
  draft: Draft
): Promise<number> {
  const { out, signal, flags, timeoutMs } = context
  const { publisher, peer } = session
  const { clock } = publisher
  const need = flags.count('seeds', 1, 64) ?? 1
  const endMs = clock.steadyMs() + (timeoutMs ?? 10 * MINUTE)
  let have = 0
  const isDone = (): boolean => have >= need || clock.steadyMs() >= endMs
  const count = async (): Promise<void> => {
    do {
      await sleep(clock, POLL_MS, signal)
      signal.throwIfAborted()
      have = countCoreCopies(peer, releaseOf(draft).artifacts).trees
      out.progress('waiting for copies', `${have} of ${need}`)
    } while (!isDone() && !(await isLockWanted(publisher, 'store')))
  }
  while (!isDone()) {
    await session.withStore('online', count)
    if (!isDone()) await sleep(clock, 15 * SECOND, signal)
  }
  if (have >= need) return have
  throw new OtaError(
    'NOT_SEEDED',
    `${draftName(draft)} is published, but has ${have} of ${need} full copies elsewhere`,
    {
      hint: 'run the command again, or keep "ota-publish seed" running',
      facts: { have, need }
    }
  )
}

/** Prints the channel's state when it changes, and each node's failure once. */
class ReleaseProgress {
  readonly #context: CommandContext
  readonly #release: KnownRelease
  readonly #observer: RolloutObserver
  readonly #failed = new Set<string>()
  /** What has been printed since the rollout last moved. */
  readonly #shown = new Set<string>()
  #position = ''

  constructor(
    context: CommandContext,
    { publisher, authority, peer }: PeerSession,
    release: KnownRelease
  ) {
    this.#context = context
    this.#release = release
    this.#observer = new RolloutObserver(publisher, authority, peer)
  }

  update(): RolloutResult | null {
    const { out } = this.#context
    const release = this.#release
    const status = this.#observer.poll().find(({ channel }) => channel === release.body.channel)
    if (status === undefined) return 'replaced'
    const isConnecting =
      status.nodeRows.length === 0 && this.#observer.nodes.connectedForMs < CONNECT_MS
    if (status.state === 'unknown' || isConnecting) out.progress('waiting for nodes', '')
    else this.#print(status)
    return rolloutResult(release, status, this.#observer.outcomeOf(release))
  }

  #print(status: ChannelStatus): void {
    const { out } = this.#context
    // The first line holds counters that change with every report.
    const lines = rolloutLines(this.#context, status).slice(1)
    if (compareOrder(status.release.body, this.#release.body) < 0) {
      lines.push(`  ${releaseName(this.#release)} starts when that rollout has ended.`)
    }
    const position = [status.state, status.running, status.view.failures].join()
    if (position !== this.#position) this.#shown.clear()
    this.#position = position
    if (!this.#shown.has(lines.join())) out.result('rollout', rolloutData(status), lines)
    this.#shown.add(lines.join())
    const id = toZ32(this.#release.id)
    for (const { key, name, state, target, detail, reason } of status.nodeRows) {
      if (state !== 'failed' || target !== id || this.#failed.has(key)) continue
      const { size } = this.#failed.add(key)
      const text =
        size > FAILURES_SHOWN
          ? null
          : `  failed on ${escapeText(name)}: ${escapeText(reason === null ? detail : describeReason(reason))}`
      out.result('node-failed', { key, name, detail, code: reason?.code ?? null }, text)
      if (size === FAILURES_SHOWN + 1) out.note('more nodes failed: see ota-publish nodes')
    }
  }
}
