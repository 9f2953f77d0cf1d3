import type { Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { toZ32 } from '../../../core/trust/z32.ts'
import type { CutoverExecutor } from '../cutover-executor.ts'
import type { FailStopQueue } from '../fail-stop-queue.ts'
import { isNotifyOnly, type NodeSnapshot } from '../status/snapshot.ts'
import { explainRelease } from '../status/why.ts'
import { applyRefusal, remainingWait } from './apply-checks.ts'
import type { ApplyOptions, ApplyResult } from './command-types.ts'
import type { OperatorSettings } from './operator-settings.ts'

interface ApplyDeps {
  readonly queue: FailStopQueue
  readonly executor: CutoverExecutor
  readonly operator: OperatorSettings
  readonly snapshot: () => Promise<NodeSnapshot>
}

/** Records the operator's approval of a release. Throws if a condition blocks it. */
export async function applyRelease(
  { queue, executor, operator, snapshot: takeSnapshot }: ApplyDeps,
  id: Bytes,
  options: ApplyOptions
): Promise<ApplyResult> {
  const name = toZ32(id)
  if (executor.state.pointer?.release === name) {
    throw new OtaError('NOTHING_TO_DO', 'that release is already running')
  }
  // Approval lifts a host quarantine, even after its automatic retries are used up (S78).
  const isLifted = await executor.dispatch({ tag: 'apply', release: name })
  const snapshot = await takeSnapshot()
  const explanation = explainRelease(snapshot, id)
  const remaining = explanation.conditions.filter(
    (condition) => !isLifted || condition.id !== 'quarantine'
  )
  const why = { ...explanation, conditions: remaining }
  const refusal = applyRefusal(why, { isNotifyOnly: isNotifyOnly(snapshot, id), now: options.now })
  if (refusal !== null) throw refusal
  await queue.add(async () => {
    const { persisted } = executor
    const applied = [...new Set([...persisted.applied, name])]
    await executor.persist({ ...persisted, applied })
  })
  await operator.recordApply(name, options)
  return { release: name, waits: remainingWait(why, options) }
}
