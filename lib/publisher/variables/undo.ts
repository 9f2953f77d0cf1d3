/** Finds the values that a channel had before its last change. */
import { OtaError } from '../../core/base/errors.ts'
import type { BoxPair } from '../../core/trust/private/box.ts'
import { openValues } from '../../core/trust/private/variable-values.ts'
import { channelChanges, isConfirmation } from '../../core/trust/state/variable-changes.ts'
import { judgedChanges, type FleetView, type JudgedChange } from '../../core/variables/current.ts'
import type { Assignment } from './draft-change.ts'

/** Throws `NOTHING_TO_DO` if it has failed: going further back could restore a rotated password. */
export function changeToUndo(fleet: FleetView, channel: string): JudgedChange {
  const last = judgedChanges(fleet, channel).findLast(({ known }) => !isConfirmation(known))
  if (last === undefined) throw new OtaError('NOTHING_TO_DO', `${channel} has no variables`)
  if (!channelChanges(fleet.trustState, channel).isComplete) {
    throw new OtaError('NOTHING_TO_DO', 'this home lacks an earlier change of the variables', {
      hint: 'set the previous values with: ota-publish env import FILE'
    })
  }
  if (last.verdict !== 'failed') return last
  const names = last.known.body.edits.map(({ name }) => name).join(', ')
  throw new OtaError(
    'NOTHING_TO_DO',
    `the last change, of ${names}, has failed, so the nodes have the previous values already`
  )
}

/** A name that had no value before is removed. Throws `NO_KEY` if the reader cannot decrypt a value. */
export function previousValues(
  fleet: FleetView,
  { known: undone }: JudgedChange,
  reader: BoxPair
): readonly Assignment[] {
  const all = judgedChanges(fleet, undone.body.channel)
  const earlier = all
    .slice(
      0,
      all.findIndex(({ known }) => known === undone)
    )
    .filter(({ verdict }) => verdict !== 'failed')
    .map(({ known }) => known.body)
  return undone.body.edits.map(({ name }): Assignment => {
    const source = earlier.findLast(({ edits }) => edits.some((edit) => edit.name === name))
    const index = source?.edits.findIndex((edit) => edit.name === name) ?? -1
    const action = source?.edits[index]?.action ?? 'unset'
    if (source === undefined || action === 'unset') return { name, action: 'unset', value: '' }
    const value = openValues(fleet.trustState, source, reader)?.[index]
    if (value !== undefined) return { name, action, value }
    throw new OtaError('NO_KEY', `this key cannot decrypt the previous value of ${name}`, {
      hint: `set it with: ota-publish env set ${name}`
    })
  })
}
