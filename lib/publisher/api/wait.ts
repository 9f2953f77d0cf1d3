/** Implements `Publisher.wait`. */
import { OtaError } from '../../core/base/errors.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import { requireRelease } from '../drafts/release.ts'
import { withObserver } from '../fleet/with-observer.ts'
import { ClashWatcher, type KeyOpener } from '../operations/settle-clash.ts'
import { confirmSuccess } from '../release/confirm-success.ts'
import {
  lastVerdict,
  rolloutVerdict,
  timeoutMessage,
  verdictError
} from '../release/rollout-result.ts'
import { resolveInHome } from '../home/release-argument.ts'
import { requireAuthority } from '../trust-store.ts'
import type { Home } from './home.ts'
import type { FinishedRollout } from './types.ts'

/** Without the fleet's verdicts, a completed release that has a successor would seem replaced. */
const syncMsMax = 30 * SECOND

export async function waitForRollout(
  { operation, publisher, network }: Home,
  name: string,
  limitMs: number | undefined,
  openKey: KeyOpener | null
): Promise<FinishedRollout> {
  const timeoutMs = limitMs === undefined ? Infinity : limitMs
  if (network === null) throw new OtaError('USAGE', 'wait needs a network')
  if (typeof name !== 'string') throw new OtaError('USAGE', "wait needs a release's label or id")
  if (!(timeoutMs > 0)) throw new OtaError('USAGE', 'timeoutMs must be a positive number')
  const { clock } = publisher
  const endMs = clock.steadyMs() + timeoutMs
  const authority = await requireAuthority(publisher)
  const options = { publisher, authority, network: await network() }
  const limited = { ...operation, timeoutMs: Math.min(timeoutMs, syncMsMax) }
  return await withObserver(limited, options, async ({ observer, sync, session }) => {
    await sync('rollouts')
    const { trustState } = authority
    const named = requireRelease(trustState, await resolveInHome(publisher, trustState, name))
    const watcher = new ClashWatcher(operation, session, { release: named, observer, openKey })
    let shown = ''
    for (let isLast = false; !isLast;) {
      isLast = clock.steadyMs() >= endMs
      const clash = await watcher.update()
      const { release } = watcher
      const status = observer.poll().find(({ channel }) => channel === release.body.channel)
      const judge = isLast ? lastVerdict : rolloutVerdict
      let verdict = clash ?? judge(release, status, observer.outcomeOf(release))
      if (verdict !== 'pending' && verdict?.code === null) {
        const home = { publisher, authority, peer: session.peer, observer }
        verdict = await confirmSuccess(operation, home, release, verdict)
      }
      if (verdict !== null && verdict !== 'pending') {
        if (verdict.code !== null) throw verdictError(verdict)
        const { result, summary, lacking } = verdict
        return { result, summary, id: toZ32(release.id), lacking }
      }
      if (clash === null && status !== undefined && status.summary !== shown)
        operation.out.progress(status.summary, '')
      shown = status?.summary ?? ''
      if (!isLast) await sleep(clock, SECOND / 2, operation.signal)
      operation.signal.throwIfAborted()
    }
    throw new OtaError('TIMEOUT', timeoutMessage(watcher.release))
  })
}
