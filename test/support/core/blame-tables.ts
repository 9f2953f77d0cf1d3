/** All parts of the table of blame, and the relations between their rows. */
import { analysisRows } from '../../../lib/core/blame/analysis-rows.ts'
import { attemptRows } from '../../../lib/core/blame/attempts.ts'
import { cutOffRows } from '../../../lib/core/rollout/analysis/checks/cut-off.ts'
import * as otherRows from '../../../lib/core/blame/other-rows.ts'
import { processRows, machineRows } from '../../../lib/core/blame/process-rows.ts'
import { worseReadingRows } from '../../../lib/core/rollout/analysis/checks/declared/observe.ts'
import { releaseCommandRows } from '../../../lib/core/blame/release-command-rows.ts'
import {
  missingRiseRows,
  standstillRows
} from '../../../lib/core/rollout/analysis/checks/declared/standstill.ts'
import { turnRows } from '../../../lib/core/blame/turn-rows.ts'

export interface Row {
  readonly name: string
  readonly when: Readonly<Record<string, unknown>>
  readonly explanation: string
}

export const tables: readonly (readonly Row[])[] = [
  processRows,
  machineRows,
  analysisRows,
  standstillRows,
  attemptRows,
  cutOffRows,
  worseReadingRows,
  turnRows,
  missingRiseRows,
  releaseCommandRows,
  ...Object.values(otherRows)
]

const valuesOf = ({ when }: Row, fact: string): readonly unknown[] => [when[fact]].flat()

function overlap(a: Row, b: Row): boolean {
  return Object.keys(a.when).every(
    (fact) => !(fact in b.when) || valuesOf(a, fact).some((one) => valuesOf(b, fact).includes(one))
  )
}

/** Whether `a` matches whenever `b` does. */
export function covers(a: Row, b: Row): boolean {
  return Object.keys(a.when).every(
    (fact) => fact in b.when && valuesOf(b, fact).every((one) => valuesOf(a, fact).includes(one))
  )
}

export function pairs(
  rows: readonly Row[],
  relation: (a: Row, b: Row) => boolean
): readonly string[] {
  return rows.flatMap((a, i) =>
    rows
      .slice(i + 1)
      .filter((b) => relation(a, b))
      .map((b) => `${a.name} before ${b.name}`)
  )
}

export const overlapsOf = (rows: readonly Row[]): readonly string[] =>
  pairs(rows.slice(0, -1), overlap)
