/** Repeats to the signers which nodes could not copy the app's data at their last upgrade. */
import { escapeText, listFirst } from '../../core/base/format-text.ts'
import type { NodeRow } from '../fleet/types.ts'

const namedMax = 5
const causes = new Map([
  ['slow', 'copying would take too long'],
  ['space', 'too little disk was free'],
  ['in-use', 'the app kept writing']
])

/** One line for each cause. Safe for a terminal. */
export function missingCopyWarnings(
  nodes: readonly Pick<NodeRow, 'name' | 'channel' | 'faults'>[],
  channel: string
): readonly string[] {
  const uncopied = nodes.filter((node) => node.channel === channel && node.faults?.missingCopy)
  const causeOf = ({ faults }: (typeof nodes)[number]): string =>
    causes.get(faults?.missingCopy?.cause ?? '') ?? 'of an error that ota-node history shows'
  return [...Map.groupBy(uncopied, causeOf)].map(([cause, rows]) => {
    const names = listFirst(rows.map(({ name }) => escapeText(name)).toSorted(), namedMax)
    return `${names} made no copy of the app's data at the last upgrade, because ${cause}; back up that data if this release changes it`
  })
}
