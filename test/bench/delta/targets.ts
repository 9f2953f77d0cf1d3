import type { Row } from './measure-pair.ts'
import { tools as otherTools } from './baselines.ts'

/** The result of checking one benchmark target. */
export interface TargetResult {
  readonly id: string
  readonly what: string
  /** Null if not measured in this run. */
  readonly isMet: boolean | null
  readonly figure: string
}

type Measurement = Pick<TargetResult, 'isMet' | 'figure'>

const notMeasured: Measurement = { isMet: null, figure: 'not measured in this run' }
const nativePairs = ['P1', 'P3', 'P4', 'P5', 'P11', 'D1', 'D2']

function target(id: string, what: string, found: Measurement): TargetResult {
  return { id, what, ...found }
}

/** Size and reproducibility targets. They do not depend on the machine, so a miss fails the run. */
export function checkTargets(rows: readonly Row[]): readonly TargetResult[] {
  const listed = rows.filter(({ pair }) => pair.anchor !== undefined)
  const others = rows.filter(({ pair }) => pair.anchor === undefined)
  return [
    target(
      'T1',
      'patch from the previous release, each <= 1.05 x prototype + 64 B',
      prototype(listed)
    ),
    target('T2', 'geometric mean of native pairs / zstd --patch-from <= 0.65', native(rows)),
    target('T3', 'best other tool: geometric mean <= 0.95, none > 1.10', best(listed)),
    target('T4', 'the same on unlisted pairs', best(others)),
    target('T5', 'chunks from the previous release <= 1.20 x cdc64; P9 <= 1.9 MB', chunks(listed)),
    target(
      'T6',
      'first install, the cheaper way <= 1.00 x zstd -19 of the tar',
      firstInstall(rows)
    ),
    target('T13', 'same identity whatever times, umask, order and Node', reproducibility(rows))
  ]
}

/** The smallest result among the other tools, including the recorded HDiffPatch size. */
export function bestOther({ pair, yard }: Row): { name: string; bytes: number } | null {
  const found = [
    { name: 'patch-from', bytes: yard.patchFrom },
    { name: 'bsdiff', bytes: yard.bsdiff },
    { name: 'xdelta3', bytes: yard.xdelta },
    { name: 'HDiffPatch', bytes: pair.anchor?.hdiff ?? null }
  ]
  return found.reduce<{ name: string; bytes: number } | null>(
    (least, { name, bytes }) =>
      bytes === null || (least !== null && least.bytes <= bytes) ? least : { name, bytes },
    null
  )
}

export function geometricMean(values: readonly number[]): number {
  return Math.exp(values.reduce((sum, value) => sum + Math.log(value), 0) / values.length)
}

interface Value {
  readonly id: string
  readonly value: number
}

function valuesOf(rows: readonly Row[], pick: (row: Row) => number | null): readonly Value[] {
  return rows.flatMap((row) => {
    const value = pick(row)
    return value === null ? [] : [{ id: row.pair.id, value }]
  })
}

const format = ({ id, value }: Value, digits = 2): string => `${id} ${value.toFixed(digits)}`

function largest(values: readonly Value[]): Value | null {
  return values.toSorted((a, b) => a.value - b.value).at(-1) ?? null
}

function prototype(rows: readonly Row[]): Measurement {
  const ratios = valuesOf(rows, ({ pair, making: { patchBytes } }) =>
    pair.anchor === undefined ? null : (patchBytes - 64) / pair.anchor.ours
  )
  const worst = largest(ratios)
  if (worst === null) return notMeasured
  return { isMet: worst.value <= 1.05, figure: `${ratios.length} pairs, worst ${format(worst, 3)}` }
}

function native(rows: readonly Row[]): Measurement {
  const ratios = valuesOf(rows, ({ pair, making: { patchBytes }, yard: { patchFrom } }) =>
    nativePairs.includes(pair.id) && patchFrom !== null ? patchBytes / patchFrom : null
  )
  if (ratios.length === 0) return notMeasured
  const mean = geometricMean(ratios.map(({ value }) => value))
  // The target applies only to the mean over all native pairs.
  const isWhole = ratios.length === nativePairs.length
  const figure = `${mean.toFixed(3)} over ${isWhole ? 'all seven' : `only ${names(ratios)}`}`
  return { isMet: isWhole ? mean <= 0.65 : null, figure }
}

const names = (values: readonly Value[]): string => values.map(({ id }) => id).join(' ')

function best(rows: readonly Row[]): Measurement {
  const ratios = valuesOf(rows, (row) => {
    const other = bestOther(row)
    return other === null ? null : row.making.patchBytes / other.bytes
  })
  const worst = largest(ratios)
  if (worst === null) return notMeasured
  const mean = geometricMean(ratios.map(({ value }) => value))
  const figure = `mean ${mean.toFixed(3)} over ${ratios.length} pairs, worst ${format(worst, 3)}`
  return { isMet: mean <= 0.95 && worst.value <= 1.1, figure: `${figure}${missing()}` }
}

let missingTools: readonly string[] = []

/** Records unavailable tools for the report. */
export function setMissingTools(absent: readonly string[]): void {
  missingTools = absent.filter((name) => (otherTools as readonly string[]).includes(name))
}

function missing(): string {
  return missingTools.length === 0 ? '' : ` (without ${missingTools.join(', ')})`
}

function chunks(rows: readonly Row[]): Measurement {
  const shares = valuesOf(rows, ({ pair, published }) => {
    if (published?.chunkBytes == null) return null
    const bytes = published.chunkBytes - published.headBytes
    if (pair.id === 'P9') return bytes / 1.9e6
    return pair.anchor?.cdc === undefined ? null : bytes / pair.anchor.cdc / 1.2
  })
  const worst = largest(shares)
  if (worst === null) return notMeasured
  const figure = shares.map((share) => format(share)).join(', ')
  return { isMet: worst.value <= 1, figure: `share of the limit: ${figure}` }
}

function firstInstall(rows: readonly Row[]): Measurement {
  const ratios = valuesOf(rows, ({ published, yard }) => {
    if (published === null || yard.zstd === null || yard.zstdLevel !== 19) return null
    return Math.min(published.treeBytes, published.solidBytes ?? Infinity) / yard.zstd
  })
  const worst = largest(ratios)
  if (worst === null) return notMeasured
  return { isMet: worst.value <= 1, figure: `${ratios.length} pairs, worst ${format(worst)}` }
}

function reproducibility(rows: readonly Row[]): Measurement {
  const some = rows.filter(({ identities }) => identities.length > 0)
  if (some.length === 0) return notMeasured
  const isMet = some.every(({ identities: [first, ...rest] }) =>
    rest.every(({ digest, key }) => digest === first?.digest && key === first.key)
  )
  const nodes = [...new Set(some.flatMap(({ identities }) => identities.map(({ node }) => node)))]
  return { isMet, figure: `${some.length} trees twice, on Node ${nodes.join(' and ')}` }
}
