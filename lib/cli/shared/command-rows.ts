/** The rows of `why`: each outlook and problem with all its commands. Other views show only the recommended one. */
import { escapeText, formatTable } from '../../core/base/format-text.ts'
import { shownName } from '../../core/problems/wording.ts'
import type { Outlook, Problem, Remedy } from '../../core/problems/problem.ts'
import { withNodeName, type KnownNodes } from '../../publisher/dashboard/page/wording.ts'

interface Explained {
  readonly outlooks: readonly Outlook[]
  readonly problems: readonly Problem[]
  /** Absent on a node, whose problems are all its own. */
  readonly fleet?: KnownNodes
}

/** Each command is listed once. `isDone` leaves out those whose output the reader already has. */
export function commandLines(
  { outlooks, problems, fleet }: Explained,
  isDone: (remedy: Remedy) => boolean
): readonly string[] {
  const listed = new Set<string>()
  const rows = (label: string, text: string, remedies: readonly Remedy[]) => [
    [label, escapeText(text)],
    ...remedies
      .filter((one) => !isDone(one) && !listed.has(one.command) && listed.add(one.command))
      .map((one) => `  ${one.purpose}: ${fleet ? withNodeName(one, fleet) : one.command}`)
      .map((line) => ['', escapeText(line)])
  ]
  return formatTable([
    ...outlooks.flatMap(({ text, remedies }) => rows('outlook', text, remedies)),
    ...problems.flatMap(({ severity, node, text, remedies }) => {
      const name = fleet && node ? `${shownName(node, fleet.nodes)}: ` : ''
      return rows(severity === 'critical' ? 'PROBLEM' : 'problem', name + text, remedies)
    })
  ])
}
