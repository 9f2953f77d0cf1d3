/** Tells from their reports which nodes have too old a version of Upswell. */
import { escapeText, listFirst, pluralize } from '../../core/base/format-text.ts'
import { oldestSupported } from '../../core/base/package-version.ts'
import { isAtLeast } from '../../core/base/parse.ts'
import { DAY } from '../../core/base/units.ts'
import type { StatusReport } from '../../core/records/status-report.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import type { KnownStatus } from '../../net/gossip/status/status-table.ts'

const namedMax = 10

/** The earliest versions report none. */
export function isNewEnough({ version = '0' }: StatusReport, least: string): boolean {
  return isAtLeast(version, least)
}

export function isSupported(report: StatusReport): boolean {
  return isNewEnough(report, oldestSupported)
}

/** The one warning about versions that are no longer supported, or null. Safe for a terminal. */
export function unsupportedNodesWarning(
  statuses: readonly (Pick<KnownStatus, 'key' | 'report'> & { readonly ageMs?: number })[]
): string | null {
  const names = statuses
    // Peers list a server for a week after it is gone.
    .filter(({ report, ageMs = 0 }) => ageMs < DAY && !isSupported(report))
    .map(({ key, report }) => escapeText(report.name) || toShortZ32(key))
  if (names.length === 0) return null
  return `Upswell is older than ${oldestSupported} on ${pluralize(names.length, 'node')}: ${listFirst(names.toSorted(), namedMax)}; such a node keeps its app, but may ignore a release or a command until you upgrade it`
}
