/** Points out variables of the same name in other channels, which a change leaves as they are. */
import { listFirst } from '../../../core/base/format-text.ts'
import { changesByChannel } from '../../../core/trust/state/variable-changes.ts'
import { currentNames, judgedChanges, type FleetView } from '../../../core/variables/current.ts'
import type { Output } from '../../shared/output.ts'

const shownMax = 8

/** Returns those channels. */
export function warnOfOtherChannels(
  out: Output,
  fleet: FleetView,
  channel: string,
  changed: readonly string[]
): readonly string[] {
  return [...changesByChannel(fleet.trustState).keys()].toSorted().filter((other) => {
    const names = currentNames(judgedChanges(fleet, other))
    const shared = other === channel ? [] : changed.filter((name) => names.has(name))
    if (shared.length === 0) return false
    const command =
      shared.length === 1 ? `ota-publish env set ${shared.join('')}` : 'ota-publish env import FILE'
    out.warnOnStderr(
      `channel ${other} keeps its own ${listFirst(shared, shownMax)}; to change it there too, run: ${command} --channel ${other}`
    )
    return true
  })
}
