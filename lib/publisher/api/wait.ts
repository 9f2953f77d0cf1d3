/** Implements `Publisher.wait`. */
import { OtaError } from '../../core/base/errors.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import { requireRelease } from '../drafts/release.ts'
import { withObserver } from '../fleet/with-observer.ts'
import { rolloutVerdict, timeoutMessage } from '../release/rollout-result.ts'
import { requireAuthority, resolveRelease } from '../trust-store.ts'
import type { Home } from './home.ts'
import type { FinishedRollout, WaitOptions } from './types.ts'

/** Without the fleet's verdicts, a completed release that has a successor would seem replaced. */
const syncMsMax = 30 * SECOND

export async function waitForRollout(
  { operation, publisher, network }: Home,
  name: string,
  { timeoutMs = Infinity }: WaitOptions
): Promise<FinishedRollout> {
  if (network === null) throw new OtaError('USAGE', 'wait needs a network')
  if (typeof name !== 'string') throw new OtaError('USAGE', "wait needs a release's label or id")
  if (!(timeoutMs > 0)) throw new OtaError('USAGE', 'timeoutMs must be a positive number')
  const { clock } = publisher
  const endMs = clock.steadyMs() + timeoutMs
  const authority = await requireAuthority(publisher)
  const release = requireRelease(authority.trustState, resolveRelease(authority.trustState, name))
  const options = { publisher, authority, network: await network() }
  const limited = { ...operation, timeoutMs: Math.min(timeoutMs, syncMsMax) }
  return await withObserver(limited, options, async ({ observer, sync }) => {
    await sync('rollouts')
    let shown = ''
    while (clock.steadyMs() < endMs) {
      const status = observer.poll().find(({ channel }) => channel === release.body.channel)
      const verdict = rolloutVerdict(release, status, observer.outcomeOf(release))
      if (verdict !== null) {
        const { result, code, message, summary } = verdict
        if (code === null) return { result, summary }
        throw new OtaError(code, message, { facts: { result, summary } })
      }
      if (status !== undefined && status.summary !== shown)
        operation.out.progress(status.summary, '')
      shown = status?.summary ?? ''
      await sleep(clock, SECOND / 2, operation.signal)
      operation.signal.throwIfAborted()
    }
    throw new OtaError('TIMEOUT', timeoutMessage(release))
  })
}
