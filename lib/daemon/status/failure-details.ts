/** Makes the output of a failed app, hook or probe safe to display. */
import { stripVTControlCharacters } from 'node:util'
import type { Failure } from '../../host/deploy/diagnostics/failure-store.ts'
import { escapeText } from '../../core/base/format-text.ts'

export interface ShownFailure extends Omit<Failure, 'source' | 'exitCode' | 'signal'> {
  readonly source: string
}

/** Enough for an error message followed by its stack trace. */
const outputLinesMax = 30

/** One line of app output without colours or other terminal controls. */
export function printable(line: string): string {
  // oxlint-disable-next-line messages/no-matching -- It only escapes characters.
  const plain = stripVTControlCharacters(line).trimEnd().replaceAll('\t', '  ')
  return plain.replaceAll(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, escapeText)
}

/**
 * A host fault with its remedy, a probe's answer and the last lines of output. Each error is shown once.
 * `shown` has the errors of the failures above this one, and gains its own.
 */
export function detailLines(
  failure: Pick<Failure, 'probe' | 'output'> & {
    readonly fault?: { readonly text: string; readonly remedy: string } | null | undefined
  },
  shown = new Set<string>()
): string[] {
  const { fault, probe, output } = failure
  const all = distinctEntries(output)
  const lines = all.flatMap(([key, entries]) => {
    const [first, ...rest] = shown.has(key) ? [] : (entries.at(-1) ?? [])
    shown.add(key)
    const times = entries.length > 1 ? `  [${entries.length} times]` : ''
    return first === undefined ? [] : [first + times, ...rest]
  })
  return [
    ...(fault ? [`host fault: ${fault.text}`, `remedy: ${fault.remedy}`].map(printable) : []),
    ...(probe === null ? [] : [`probe: ${printable(probe)}`]),
    ...lines.slice(-outputLinesMax).map((line) => `| ${line}`),
    ...(lines.length === 0 && all.length > 0 ? ['the same output as above'] : [])
  ]
}

const releaseFolder = /(?:file:\/\/)?\/[^\s('"=:]*\/versions\/[a-z\d]{52}\//g
const timeOfDay = /\d\d:\d\d:\d\d(?:[.,]\d+)?/g

/**
 * Groups the entries of a log that are equal but for their time, in the order of their last occurrence.
 * An entry is a line with the indented lines below it, such as a stack trace.
 */
function distinctEntries(output: string): readonly (readonly [string, string[][]])[] {
  // oxlint-disable-next-line messages/no-matching -- It reads the app's output.
  const lines = output.split('\n').map((line) => printable(line).replaceAll(releaseFolder, ''))
  const entries = lines
    .filter((line) => line !== '')
    .join('\n')
    .split(/\n(?![\s})\]])/)
    // The output is cut off at its start, often within a trace that follows whole.
    .filter((entry, index, all) => index > 0 || !all.some((one) => isEndOf(entry, one)))
  const groups = new Map<string, string[][]>()
  for (const entry of entries.filter(Boolean)) {
    const [first = '', ...trace] = entry.split('\n')
    // Above the same trace, a number is most likely that of a request or a job.
    const key = [first.replaceAll(trace.length > 0 ? /\d+/g : timeOfDay, ''), ...trace].join('\n')
    const earlier = groups.get(key) ?? []
    groups.delete(key)
    groups.set(key, [...earlier, [first, ...trace]])
  }
  return [...groups]
}

/** The first line of `part` may be incomplete, which can leave its path unshortened. */
function isEndOf(part: string, entry: string): boolean {
  const [first = '', ...rest] = part.split('\n')
  const isShorter = entry.split('\n').length > rest.length + 1
  return isShorter && entry.endsWith(rest.length > 0 ? rest.join('\n') : first)
}
