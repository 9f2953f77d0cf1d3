/** The first rows of every status: critical problems, the outlook of each rollout, and other problems. */
import { escapeText } from '../../core/base/format-text.ts'
import type { Outlook, Problem } from '../../core/problems/types.ts'
import {
  distinctProblems,
  withNodeName,
  type KnownNodes
} from '../../publisher/dashboard/page/wording.ts'
import { problemRows, remedyId } from './problem-rows.ts'

type Row = readonly [string, string]
type RowOptions = NonNullable<Parameters<typeof problemRows>[1]>

export interface ChannelOutlook {
  readonly channel: string
  readonly outlook?: Outlook | undefined
}

export function leadingRows(
  problems: readonly Problem[],
  rollouts: readonly ChannelOutlook[],
  options: RowOptions
): Row[] {
  const open = rollouts
    .flatMap(({ channel, outlook }) => (outlook ? { channel, outlook } : []))
    .toSorted((a, b) => Number(b.outlook.needsPerson) - Number(a.outlook.needsPerson))
  if (open.length === 0) return problemRows(problems, options)
  const warnings = problems.filter(({ severity }) => severity !== 'critical')
  const critical = problems.filter(({ severity }) => severity === 'critical')
  return [
    ...problemRows(critical, options),
    ...open.flatMap(({ channel, outlook }) =>
      outlookRows(outlook, options.hasChannels ? `channel ${channel}: ` : '', options.fleet)
    ),
    ...problemRows(warnings, { ...options, known: offeredBy(rollouts, problems) })
  ]
}

/** The `remedyId` of each command of a warning that an outlook already has. */
export function offeredBy(
  rollouts: readonly ChannelOutlook[],
  problems: readonly Problem[]
): ReadonlySet<string> {
  const offered = rollouts.flatMap(
    ({ outlook }) => outlook?.remedies.map((one) => one.command) ?? []
  )
  const warnings = distinctProblems(problems).filter(({ severity }) => severity !== 'critical')
  return new Set(
    warnings.flatMap((problem) =>
      problem.remedies.flatMap((one) =>
        offered.includes(one.command) ? remedyId(problem, one) : []
      )
    )
  )
}

function outlookRows({ text, remedies }: Outlook, lead = '', fleet?: KnownNodes): Row[] {
  const commands = remedies.map((remedy, index): Row => {
    const command = fleet ? withNodeName(remedy, fleet) : remedy.command
    return ['', escapeText(`  ${index > 0 ? 'or, ' : ''}${remedy.purpose}, run: ${command}`)]
  })
  return [['outlook', escapeText(lead + text)], ...commands]
}
