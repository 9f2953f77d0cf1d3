/** The file changes in a release review. */
import { escapeText, pluralize } from '../../../core/base/format-text.ts'
import { formatSize } from '../../../core/base/units.ts'
import type { FileChanges, FileLine } from '../../../publisher/diff.ts'
import { isInstalledPath } from '../../../publisher/image/tree-paths.ts'
import type { ArtifactReview } from '../../../publisher/review.ts'
import { main, warning, type Row } from './rows.ts'

const FILES_SHOWN = 6
const FOLDERS_SHOWN = 4

interface Change {
  readonly sign: '+' | '-' | '~'
  readonly file: FileLine
  readonly was?: FileLine
}

export function fileRows(
  { artifact, files, image, isUncompared }: ArtifactReview,
  isLong: boolean
): Row[] {
  const count = image?.count ?? artifact.entries
  const total = `${pluralize(count, 'file')} (${formatSize(artifact.bytes)})`
  if (files === null) {
    return [
      main('files', total),
      warning(
        'the files are not on this machine: to see them and what will run, review or sign it with --build DIR'
      )
    ]
  }
  const changes = listChanges(files)
  const isAllNew = files.added.length === count && files.removed.length === 0
  const shown = isLong || changes.length <= FILES_SHOWN + 1 ? changes : mostNotable(changes)
  const rest = shown === changes ? [] : changes.filter((change) => !shown.includes(change))
  return [
    main('files', isAllNew ? `${total}, all new` : `${countsText(files)}, of ${total}`),
    ...shown.map((change) => main('', changeLine(change))),
    ...(rest.length === 0 ? [] : [main('', restLine(rest))]),
    ...(isUncompared ? [warning("the last release's files are not here to compare with")] : [])
  ]
}

function listChanges({ added, removed, changed }: FileChanges): readonly Change[] {
  return [
    ...added.map((file): Change => ({ sign: '+', file })),
    ...removed.map((file): Change => ({ sign: '-', file })),
    ...changed.map(({ was, now }): Change => ({ sign: '~', file: now, was }))
  ]
}

function countsText({ added, removed, changed }: FileChanges): string {
  const counts = Object.entries({ added, removed, changed }).filter(([, { length }]) => length > 0)
  return counts.map(([name, { length }]) => `${length} ${name}`).join(', ') || 'none changed'
}

/** The app's own files before its dependencies; then programs and links, and short paths. */
function mostNotable(changes: readonly Change[]): readonly Change[] {
  const rank = ({ sign, file: { path, note } }: Change): number =>
    (/(?:^|\/)(?:node_modules|vendor|site-packages)\//.test(path) || isSystemFile(path)
      ? 2_000
      : 0) +
    (note === '' || sign === '-' ? 1_000 : 0) +
    path.split('/').length
  const ranked = changes.map((change) => ({ change, rank: rank(change) }))
  const first = ranked.toSorted((a, b) => a.rank - b.rank).slice(0, FILES_SHOWN)
  const chosen = new Set(first.map(({ change }) => change))
  return changes.filter((change) => chosen.has(change))
}

/** Only the paths of an image are absolute. */
function isSystemFile(path: string): boolean {
  return (
    /^\/(?:etc|var|run|tmp|root|s?bin|lib[^/]*)(?:\/|$)/.test(path) ||
    (path.startsWith('/') && isInstalledPath(path))
  )
}

function changeLine({ sign, file, was }: Change): string {
  const size = file.bytes === 0 && file.note !== '' ? '' : formatSize(file.bytes)
  const facts = [
    escapeText(file.note),
    was === undefined || was.note === file.note
      ? ''
      : `was ${escapeText(was.note || 'a plain file')}`,
    size,
    was === undefined || formatSize(was.bytes) === formatSize(file.bytes)
      ? ''
      : `was ${formatSize(was.bytes)}`
  ]
  return `${sign} ${escapeText(file.path)}  ${facts.filter(Boolean).join(', ')}`
}

function restLine(rest: readonly Change[]): string {
  const counts = new Map<string, number>()
  for (const { file } of rest) {
    const folder =
      file.path.slice(0, file.path.indexOf('/', 1) + 1) || (file.path.startsWith('/') ? '/' : './')
    counts.set(folder, (counts.get(folder) ?? 0) + 1)
  }
  const folders = [...counts]
    .toSorted(([, a], [, b]) => b - a)
    .map(([folder, count]) => `${count} in ${escapeText(folder)}`)
  const places =
    folders.length > FOLDERS_SHOWN ? [...folders.slice(0, FOLDERS_SHOWN), '…'] : folders
  return `and ${rest.length} more (${places.join(', ')}): --long lists them`
}
