import { escapeText, formatTable, pluralize } from '../../../core/base/format-text.ts'
import type { ReleaseDetails } from '../../../daemon/status/release-details.ts'
import { formatTime } from '../../../host/system/date-time.ts'
import { labelled, type Row } from '../../shared/problem-rows.ts'

const shownFilesMax = 10

/** The part of `ota-node why RELEASE` that describes the release. `isLong` lists more files. */
export function formatReleaseDetails(details: ReleaseDetails, isLong: boolean): readonly string[] {
  const { issuedMs, notes, signers, folder, changes } = details
  const names = signers.map(
    ({ label, key }) => `${escapeText(label ?? 'a former signer')} (${key.slice(0, 8)})`
  )
  return formatTable([
    ['signed', `${formatTime(issuedMs)} by ${names.join(', ')}`],
    ...labelled('notes', notes === '' ? ['none'] : notes.split('\n').map(escapeText)),
    ['files', folder === null ? 'not on this machine' : escapeText(folder)],
    ...(changes === null ? [] : changeRows(changes, isLong))
  ])
}

function changeRows(changes: NonNullable<ReleaseDetails['changes']>, isLong: boolean): Row[] {
  const { since, counts, files, settings } = changes
  const shown = isLong ? files : files.slice(0, shownFilesMax)
  const more = counts.added + counts.removed + counts.changed - shown.length
  const summary = `${pluralize(counts.changed, 'file')} changed, ${counts.added} added, ${counts.removed} removed`
  return [
    ...labelled('changes', [
      `since ${escapeText(since.label || since.release.slice(0, 8))}: ${summary}`,
      ...shown.map(({ path, change }) => `  ${change.padEnd(7)} ${escapeText(path)}`),
      ...(more === 0 ? [] : [`  and ${more} more${isLong ? '' : '; --long lists them'}`])
    ]),
    ...labelled(
      'settings',
      settings.map(({ path, from, to }) => escapeText(`${path}: ${from} → ${to}`))
    )
  ]
}
