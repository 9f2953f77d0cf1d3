/** Seeds a published release and reports its rollout. */
import { pluralize } from '../../../core/base/format-text.ts'
import { sleep } from '../../../core/base/sleep.ts'
import { SECOND, MINUTE } from '../../../core/base/units.ts'
import { expectsFailureReports, FirstFailure } from './first-failure.ts'
import { ReleaseProgress } from './release-progress.ts'
import type { ReleaseOrigin } from './skip-queue.ts'
import type { OutputValue } from '../../shared/output.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { requireRelease } from '../../../publisher/drafts/release.ts'
import { draftName, type Draft } from '../../../publisher/drafts/request.ts'
import type { PeerSession } from '../../../publisher/network/peer-session.ts'
import { timeoutMessage, type RolloutVerdict } from '../../../publisher/release/rollout-result.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { countCoreCopies } from '../../../publisher/network/release-cores.ts'
import { isLockWanted } from '../../../publisher/home-locks.ts'
import { releaseOf } from '../../../publisher/operations/propose.ts'

const POLL_MS = SECOND / 2
/** Time for the failed nodes' reasons to arrive after the verdict. */
const REASONS_MS = 2 * SECOND
/** Time for a node that is still rolling back to report its failure. */
const ROLLBACK_MS = 15 * SECOND

/**
 * Runs until it is stopped or `--timeout` passes. It also ends with the rollout if `--wait` is set
 * or another command is seeding, and after enough copies with `--seeds`.
 */
export async function followRelease(
  context: CommandContext,
  session: PeerSession,
  { draft, origin }: { readonly draft: Draft; readonly origin: ReleaseOrigin },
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
  const progress = new ReleaseProgress(context, session, release, origin)
  const endMs = clock.steadyMs() + (context.timeoutMs ?? Infinity)
  const firstFailure = await FirstFailure.open(context, session, release)
  let verdict: RolloutVerdict | null = null
  while (!signal.aborted && clock.steadyMs() < endMs) {
    verdict = await progress.update()
    if (verdict !== null && isFailure(verdict)) await firstFailure.show(progress.failedNodes)
    if (verdict !== null && (flags.has('wait') || !session.isSeeder)) break
    await sleep(clock, POLL_MS, signal)
  }
  if (verdict?.result === 'halted') {
    peer.gossip?.status.poll()
    const lastMs = clock.steadyMs() + (expectsFailureReports(session) ? ROLLBACK_MS : 0)
    do {
      await sleep(clock, REASONS_MS, signal)
      const later = await progress.update()
      if (later?.result === 'halted') verdict = later
    } while (progress.failedNodes.length === 0 && clock.steadyMs() < lastMs && !signal.aborted)
    await firstFailure.show(progress.failedNodes)
  }
  progress.end()
  if (
    session.isSeeder &&
    !progress.isCopied &&
    (verdict === null || verdict.result === 'stalled')
  ) {
    out.warn(
      'this machine has the only copy of the release; nodes cannot install it until you run: ota-publish seed'
    )
  }
  const final = {
    data: { ...data, result: verdict?.result ?? null, summary: verdict?.summary ?? null }
  }
  if (!flags.has('wait')) return final
  if (verdict === null) return { ...final, code: 'TIMEOUT', message: timeoutMessage(release) }
  const { code, message } = verdict
  return code === null ? final : { ...final, code, message }
}

function isFailure({ result }: RolloutVerdict): boolean {
  return result === 'halted' || result === 'failed' || result === 'stalled'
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
