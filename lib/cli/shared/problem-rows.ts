/** The rows for problems and outlooks, each with its recommended command. `why` lists the other commands. */
import { escapeText, pluralize } from '../../core/base/format-text.ts'
import { isOtherChannel, serviceName, shownName } from '../../core/problems/wording.ts'
import {
  distinctProblems,
  withNodeName,
  type KnownNodes
} from '../../publisher/dashboard/page/wording.ts'
import type { Outlook, Problem, Remedy } from '../../core/problems/problem.ts'

/** A row without a label continues the one before it, or has its command. */
export type Row = readonly [label: string, text: string]

export function labelled(label: string, texts: readonly string[]): Row[] {
  return texts.map((text, index) => [index === 0 ? label : '', text])
}

const shownMax = 10

interface RowOptions {
  /** False on a node, whose problems are all its own. */
  readonly hasNames?: boolean
  readonly hasChannels?: boolean
  /** Lets commands name the nodes. */
  readonly fleet?: KnownNodes | undefined
  /** Whether the view already has a command for this problem. */
  readonly isAdvised?: (problem: Problem) => boolean
}

interface ChannelOutlook {
  readonly channel: string
  readonly release?: string | undefined
  readonly outlook?: Outlook | undefined
}

/** Critical problems, the outlook of each rollout, and then the other problems. */
export function leadingRows(
  problems: readonly Problem[],
  rollouts: readonly ChannelOutlook[],
  options: RowOptions
): Row[] {
  const isAdvised = (problem: Problem): boolean => isAdvisedBy(rollouts, problem)
  const rows = problemRows(problems, { ...options, isAdvised })
  const firstWarning = rows.findIndex(([label]) => label === 'problem')
  return rows.toSpliced(
    firstWarning < 0 ? rows.length : firstWarning,
    0,
    ...outlookRows(rollouts, options)
  )
}

/** An outlook that needs a person has the one command for the problems of its release, and for those that block it. */
export function isAdvisedBy(rollouts: readonly ChannelOutlook[], problem: Problem): boolean {
  const blocks = ({ cause }: Outlook): boolean =>
    ['lost', 'members'].includes(cause) && ['lost', 'waiting'].includes(problem.kind)
  return rollouts.some(
    ({ channel, release, outlook }) =>
      outlook?.needsPerson &&
      (release === problem.release || (channel === problem.channel && blocks(outlook)))
  )
}

export function outlookRows(rollouts: readonly ChannelOutlook[], options: RowOptions): Row[] {
  return rollouts
    .flatMap(({ channel, outlook }) => (outlook ? { channel, ...outlook } : []))
    .toSorted((a, b) => Number(b.needsPerson) - Number(a.needsPerson))
    .flatMap(({ channel, text, remedies: [first] }): Row[] => [
      ['outlook', escapeText(options.hasChannels ? `channel ${channel}: ${text}` : text)],
      ...commandRows(first, ', run', options)
    ])
}

/** The worst problems. A command that helps with several in a row follows the last of them. */
export function problemRows(all: readonly Problem[], options: RowOptions = {}): Row[] {
  const { hasNames = true, hasChannels = false, isAdvised } = options
  const problems = distinctProblems(all)
  const shown = problems.slice(0, shownMax)
  const namesChannels = hasChannels || problems.some(({ channel }) => isOtherChannel(channel))
  const commands = shown.map((one) => (isAdvised?.(one) ? undefined : one.remedies[0]))
  const rows = shown.flatMap(({ severity, channel, node, text }, index): Row[] => {
    const group = namesChannels && channel !== null ? `channel ${channel}: ` : ''
    const name = node && shownName(node, options.fleet?.nodes ?? [])
    const named = name === null ? group : `${serviceName(name, channel, namesChannels)}: `
    const isRepeated =
      commands[index]?.command === commands[index + 1]?.command &&
      shown[index + 1]?.severity === severity
    return [
      [severity === 'critical' ? 'PROBLEM' : 'problem', escapeText((hasNames ? named : '') + text)],
      ...commandRows(isRepeated ? undefined : commands[index], '', options)
    ]
  })
  const more = problems.length - shown.length
  return more === 0 ? rows : [...rows, ['', `${pluralize(more, 'more problem')}; --json lists all`]]
}

function commandRows(remedy: Remedy | undefined, verb: string, { fleet }: RowOptions): Row[] {
  if (remedy === undefined) return []
  const command = fleet ? withNodeName(remedy, fleet) : remedy.command
  return [['', escapeText(`  ${remedy.purpose}${verb}: ${command}`)]]
}
