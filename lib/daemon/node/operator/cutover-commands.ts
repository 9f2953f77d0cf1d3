/**
 * Operator commands that act on the cutover state machine. An event it ignores becomes an error.
 */
import { OtaError } from '../../../core/base/errors.ts'
import type { RollbackOptions, RollbackResult } from './command-types.ts'
import { assertNotParked } from '../eras/ports.ts'
import type { CutoverExecutor } from '../cutover-executor.ts'

type Executor = Pick<CutoverExecutor, 'state' | 'dispatch'>

/** Rolls back to the previous version, or throws an error explaining why it cannot. */
export async function rollBack(
  executor: Executor,
  { to = null, acceptLoss = false }: RollbackOptions
): Promise<RollbackResult> {
  const { pointer, noRollbackTo } = executor.state
  const prev = pointer?.prev ?? null
  if (pointer === null || prev === null) {
    throw new OtaError('ROLLBACK_REFUSED', 'there is no previous version to roll back to')
  }
  if (to !== null && (to.length < 6 || !prev.release.startsWith(to))) {
    const text = `"${to}" is not the previous version, and no other is kept with its state`
    const hint = `the previous one is ${prev.release.slice(0, 8)}`
    throw new OtaError('ROLLBACK_REFUSED', text, { hint })
  }
  assertNotParked(executor.state, prev.release)
  if (noRollbackTo.includes(prev.release)) {
    throw new OtaError('ROLLBACK_REFUSED', 'the previous version is below a floor')
  }
  if (prev.back === 'none' && !acceptLoss) {
    const text = `the previous version cannot read the state of generation ${pointer.gen}`
    const consequence = `newer data stays in ${pointer.gen}`
    const hint = `roll back to generation ${prev.gen} with --accept-loss: ${consequence}`
    throw new OtaError('ROLLBACK_REFUSED', text, { hint })
  }
  if (!(await executor.dispatch({ tag: 'rollback', acceptLoss }))) {
    const text = 'a handover is in progress, or the previous version is no longer usable'
    throw new OtaError('ROLLBACK_REFUSED', text, { hint: 'see: ota-node status' })
  }
  const leaves = prev.gen === pointer.gen ? null : pointer.gen
  return { from: pointer.release, to: prev.release, leaves }
}

/** Resolves a stuck upgrade by keeping the installed release. Returns its id. */
export async function keepStuckRelease(executor: Executor): Promise<string> {
  const { op, pointer } = executor.state
  if (pointer !== null && op?.state === 'stuck' && (await executor.dispatch({ tag: 'keep' })))
    return pointer.release
  throw new OtaError('NOTHING_TO_DO', 'no upgrade is stuck here')
}

/** Removes the previous version early. Returns its id. */
export async function removePrevious(executor: Executor): Promise<string> {
  const { op, pointer } = executor.state
  const prev = pointer?.prev?.release ?? null
  if (prev === null) throw new OtaError('NOTHING_TO_DO', 'no previous version is kept here')
  if (await executor.dispatch({ tag: 'forget' })) return prev
  const text = `an upgrade is in progress (${op?.state ?? 'idle'}) and may need the previous version`
  throw new OtaError('HELD', text, { hint: 'see: ota-node status' })
}

/** Lifts the quarantine of the single release with this id prefix. Returns its id. */
export async function clearQuarantine(executor: Executor, release: string): Promise<string> {
  const matches = executor.state.quarantine.filter(
    ({ active, release: name }) => active && release.length >= 6 && name.startsWith(release)
  )
  const names = [...new Set(matches.map((entry) => entry.release))]
  const [name] = names
  if (name === undefined || names.length > 1) {
    throw new OtaError('NOTHING_TO_DO', `"${release}" does not identify a quarantined release`, {
      hint: 'see: ota-node quarantine ls'
    })
  }
  await executor.dispatch({ tag: 'clear', release: name })
  return name
}
