/**
 * After a failure, a node waits before it tries a release again. A `resume` or `widen --all` from the signers
 * ends those waits. Each command is recorded as obeyed, so that it acts only once.
 */
import { cached, memoize } from '../../../core/base/memoize.ts'
import { awaitsOldStart } from '../../../core/cutover/edges/rollback.ts'
import { resumeNumber, widenedToAllMs } from '../../../core/trust/queries/release-permission.ts'
import { admittedReleases } from '../../../core/trust/state/release-order.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { toZ32 } from '../../../core/trust/z32.ts'
import type { AnalysisController } from '../analysis/analysis-controller.ts'
import type { CutoverExecutor } from '../cutover-executor.ts'
import type { SignerCommands } from '../persisted-state.ts'

interface SignerCommandDeps {
  readonly executor: Pick<CutoverExecutor, 'state' | 'step' | 'persisted' | 'persist'>
  readonly trustState: TrustState
  readonly channel: string
  readonly analysis: Pick<AnalysisController, 'overrule'>
}

type CommandsByRelease = Readonly<Record<string, SignerCommands>>

const releasesKept = 8

/** Must run on the queue. */
export async function followSignerCommands(deps: SignerCommandDeps): Promise<void> {
  const { executor, trustState, channel, analysis } = deps
  const { op, fault } = executor.state
  if (fault !== null) return
  const standing = cached(byChannel(trustState), channel, () => commandsOf(trustState, channel))
  const fresh = Object.entries(standing).filter(([release, { resume, widenedMs }]) => {
    const known = executor.persisted.obeyed[release]
    return resume > (known?.resume ?? 0) || widenedMs > (known?.widenedMs ?? 0)
  })
  // The next wait begins when the rollback has ended, so the command is followed again then.
  if (op?.state === 'back') {
    const isLimited = op.deadline !== null || !awaitsOldStart(executor.state)
    if (!isLimited && fresh.some(([release]) => release === op.release))
      await executor.step({ tag: 'apply', release: op.release })
    return
  }
  for (const [release, { resume }] of fresh) {
    await executor.step({ tag: 'apply', release })
    await analysis.overrule(release, {
      isResume: resume > (executor.persisted.obeyed[release]?.resume ?? 0)
    })
  }
  if (fresh.length > 0) await executor.persist({ ...executor.persisted, obeyed: standing })
}

const byChannel = memoize((_trustState: TrustState) => new Map<string, CommandsByRelease>())

function commandsOf(trustState: TrustState, channel: string): CommandsByRelease {
  const entries = admittedReleases(trustState, channel)
    .slice(0, releasesKept)
    .map(({ id }) => {
      const widenedMs = widenedToAllMs(trustState, id)
      return [toZ32(id), { resume: resumeNumber(trustState, id), widenedMs }] as const
    })
  return Object.fromEntries(entries.filter(([, one]) => one.resume > 0 || one.widenedMs > 0))
}
