/** The rows of a release review. Warnings come last, next to the prompt. */
import { escapeText } from '../../../core/base/format-text.ts'
import type { Difference } from '../../../publisher/diff.ts'

export interface Row {
  /** A `detail` is shown only with `--long`. */
  readonly level: 'main' | 'detail' | 'warning'
  /** Empty to continue the row above. */
  readonly label: string
  readonly text: string
}

const LABEL_WIDTH = 10

export const main = (label: string, text: string): Row => ({ level: 'main', label, text })
export const detail = (label: string, text: string): Row => ({ level: 'detail', label, text })
export const warning = (text: string): Row => ({ level: 'warning', label: '', text })

export function formatRows(rows: readonly Row[], isLong: boolean): readonly string[] {
  const shown = rows.filter(({ level }) => level === 'main' || (isLong && level === 'detail'))
  const warnings = rows.filter(({ level }) => level === 'warning')
  return [
    ...shown.map(({ label, text }) => `${label.padEnd(LABEL_WIDTH - 1)} ${text}`),
    ...new Set(warnings.map(({ text }) => `! ${text}`))
  ]
}

export function changeText({ path, from, to }: Difference, before = 'was'): string {
  return `${escapeText(path)}: ${escapeText(to)}, ${before} ${escapeText(from)}`
}
