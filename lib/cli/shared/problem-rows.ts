import { escapeText, formatTable, pluralize } from '../../core/base/format-text.ts'
import { isOtherChannel, serviceName } from '../../core/problems/name-nodes.ts'
import {
  distinctProblems,
  withNodeName,
  type KnownNodes
} from '../../publisher/dashboard/page/wording.ts'
import type { Remedy } from '../../core/problems/remedy.ts'
import type { Problem } from '../../core/problems/types.ts'

type Row = readonly [string, string]

const shownMax = 10

interface RowOptions {
  readonly hasNames?: boolean
  readonly hasChannels?: boolean
  /** Lets commands name the nodes. */
  readonly fleet?: KnownNodes | undefined
  /** The `remedyId` of each command that a log already has. */
  readonly known?: ReadonlySet<string>
}

/** One node's failure explains those of the same release on the others. */
export function remedyId({ release, kind }: Problem, remedy: Remedy): string {
  const isShared = (kind === 'failed' || kind === 'regression') && remedy.kind === 'why'
  return isShared ? `why ${release}` : remedy.command
}

/**
 * The worst problems as rows of a table. A command that helps with several in a row follows the last
 * of them.
 */
export function problemRows(
  all: readonly Problem[],
  { hasNames = true, hasChannels = false, fleet, known }: RowOptions = {}
): Row[] {
  const problems = distinctProblems(all)
  const shown = problems.slice(0, shownMax)
  const namesChannels = hasChannels || problems.some(({ channel }) => isOtherChannel(channel))
  const rows = shown.flatMap((problem, index): Row[] => {
    const { severity, channel, node, text, remedies } = problem
    const group = namesChannels && channel !== null ? `channel ${channel}: ` : ''
    const named = node ? `${serviceName(node.name, channel, namesChannels)}: ` : group
    const subject = hasNames ? named : ''
    const next = shown[index + 1]
    const later = new Set(next?.remedies.map((remedy) => remedyId(next, remedy)))
    // The order of a problem's commands matters, so the first is not left for later if another stays.
    const lastOwn = remedies.findLastIndex((remedy) => !later.has(remedyId(problem, remedy)))
    const isNew = (id: string, at: number): boolean =>
      (!later.has(id) || (at === 0 && lastOwn > 0)) && known?.has(id) !== true
    return [
      [severity === 'critical' ? 'PROBLEM' : 'problem', escapeText(subject + text)],
      ...remedies
        .filter((remedy, at) => isNew(remedyId(problem, remedy), at))
        .map((remedy): Row => [
          '',
          `  ${escapeText(remedy.purpose)}: ${escapeText(fleet ? withNodeName(remedy, fleet) : remedy.command)}`
        ])
    ]
  })
  const more = problems.length - shown.length
  return more === 0 ? rows : [...rows, ['', `${pluralize(more, 'more problem')}; --json lists all`]]
}

export function problemLines(
  problems: readonly Problem[],
  hasChannels = false,
  options: RowOptions = {}
): readonly string[] {
  return formatTable(problemRows(problems, { ...options, hasChannels }))
}
