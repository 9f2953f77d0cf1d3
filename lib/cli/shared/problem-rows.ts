import { escapeText, formatTable, pluralize } from '../../core/base/format-text.ts'
import { isOtherChannel, serviceName } from '../../core/problems/name-nodes.ts'
import type { Problem } from '../../core/problems/types.ts'

type Row = readonly [string, string]

const shownMax = 10

/**
 * The worst problems as rows of a table. A command that helps with several in a row follows the last
 * of them.
 */
export function problemRows(
  problems: readonly Problem[],
  { hasNames = true, hasChannels = false } = {}
): Row[] {
  const shown = problems.slice(0, shownMax)
  const namesChannels = hasChannels || problems.some(({ channel }) => isOtherChannel(channel))
  const rows = shown.flatMap(({ severity, channel, node, text, remedies }, index): Row[] => {
    const subject = hasNames && node ? `${serviceName(node.name, channel, namesChannels)}: ` : ''
    const later = shown[index + 1]?.remedies ?? []
    const isRepeated = JSON.stringify(later) === JSON.stringify(remedies)
    return [
      [severity === 'critical' ? 'PROBLEM' : 'problem', escapeText(subject + text)],
      ...(isRepeated ? [] : remedies).map(({ purpose, command }): Row => [
        '',
        `  ${escapeText(purpose)}: ${escapeText(command)}`
      ])
    ]
  })
  const more = problems.length - shown.length
  return more === 0 ? rows : [...rows, ['', `${pluralize(more, 'more problem')}; --json lists all`]]
}

export function problemLines(problems: readonly Problem[], hasChannels = false): readonly string[] {
  return formatTable(problemRows(problems, { hasChannels }))
}
