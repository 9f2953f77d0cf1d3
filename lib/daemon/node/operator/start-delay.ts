/**
 * Finds what still delays a release after `apply --now`: the disk, a rollback or trial, or the node's
 * cluster.
 */
import type { Clock } from '../../../core/base/ports.ts'
import { sleep } from '../../../core/base/sleep.ts'
import { SECOND } from '../../../core/base/units.ts'
import { isBefore } from '../../../core/cutover/edges/operation.ts'
import { overrideText } from '../../../core/cutover/guard/wait-text.ts'
import { describeDisk } from '../../../core/problems/wording.ts'
import type { CutoverExecutor } from '../cutover-executor.ts'
import type { NodeDeps } from '../dependencies.ts'
import type { StopController } from '../stop-guard/stop-controller.ts'

/** How long to watch for the handover. It is long enough to find that a cluster member is silent. */
const wait = { totalMs: 8 * SECOND, everyMs: SECOND / 4 }

interface StartDelayDeps {
  readonly clock: Clock
  readonly executor: Pick<CutoverExecutor, 'state'>
  readonly stops: Pick<StopController, 'wait' | 'facts'> | null
  readonly services: Pick<NodeDeps, 'checkDisk' | 'describeDiskShortfall'>
}

/** Describes what the release waits for besides its download, or returns null. */
export async function findStartDelay(
  { clock, executor, stops, services }: StartDelayDeps,
  release: string
): Promise<string | null> {
  const disk = await services.checkDisk?.()
  if (disk) return describeDisk(disk)
  const shortfall = await services.describeDiskShortfall?.(release)
  if (shortfall) return shortfall
  const { op, group } = executor.state
  if (op?.state === 'back') return 'a rollback has not ended'
  if (op?.state === 'trial' && op.from !== null && op.release !== release)
    return 'the trial of the running release has not ended'
  if (stops === null || group === null) return stops?.facts.stopWait?.text ?? null
  const endMs = clock.steadyMs() + wait.totalMs
  while (clock.steadyMs() < endMs) {
    await sleep(clock, wait.everyMs)
    const { op: current, pointer } = executor.state
    if (pointer?.release === release) return null
    if (current?.release === release && !isBefore(current.state, 'cutover')) return null
    if (stops.wait !== null)
      return `handover.maxUnavailable makes it wait for ${stops.wait.text}; ${overrideText('apply --now')}`
  }
  return stops.facts.stopWait?.text ?? null
}
