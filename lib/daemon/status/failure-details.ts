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

/** A host fault with its remedy, a probe's answer and the last lines of output. */
export function detailLines(
  failure: Pick<Failure, 'probe' | 'output'> & {
    readonly fault?: { readonly text: string; readonly remedy: string } | null | undefined
  }
): string[] {
  const { fault, probe, output } = failure
  const lines = output.split('\n').filter((line) => line.trim() !== '')
  return [
    ...(fault ? [`host fault: ${fault.text}`, `remedy: ${fault.remedy}`].map(printable) : []),
    ...(probe === null ? [] : [`probe: ${printable(probe)}`]),
    ...lines.slice(-outputLinesMax).map((line) => `| ${printable(line)}`)
  ]
}
