/** Formats benchmark results as text tables. */
import type { Row } from './measure-pair.ts'
import { bestOther, geometricMean, type TargetResult } from './targets.ts'

type Cell = string | number | null

/** Formats a table, right-aligning all columns but the first. */
export function table(head: readonly string[], rows: readonly (readonly Cell[])[]): string {
  const texts = rows.map((row) => row.map(formatCell))
  const widths = head.map((name, i) =>
    Math.max(name.length, ...texts.map((row) => row[i]?.length ?? 0))
  )
  const line = (cells: readonly string[]): string =>
    cells
      .map((cell, i) => (i === 0 ? cell.padEnd(widths[i] ?? 0) : cell.padStart(widths[i] ?? 0)))
      .join('  ')
      .trimEnd()
  return [line(head), line(widths.map((width) => '-'.repeat(width))), ...texts.map(line)].join('\n')
}

function formatCell(cell: Cell): string {
  if (cell === null) return '-'
  return typeof cell === 'string' ? cell : cell.toLocaleString('en')
}

const ratio = (bytes: number, baseline: number | null | undefined): string =>
  baseline == null || baseline === 0 ? '-' : (bytes / baseline).toFixed(3)

/** Update size by tool. */
export function bytesTable(rows: readonly Row[]): string {
  const head = [
    'pair',
    'changed',
    'zstd -19',
    'dedupe',
    'patch-from',
    'bsdiff',
    'xdelta3',
    'HDiff*'
  ]
  const body = rows.map(({ pair, yard, making, published }) => [
    pair.id,
    making.changedBytes,
    yard.zstd === null ? null : `${formatCell(yard.zstd)}${yard.zstdLevel === 19 ? '' : ' (-9)'}`,
    yard.dedupe,
    yard.patchFrom,
    yard.bsdiff,
    yard.xdelta,
    pair.anchor?.hdiff ?? null,
    making.patchBytes,
    published?.update.down ?? null
  ])
  return table([...head, 'patch', 'fetched'], body)
}

/** Upswell's size relative to each tool (lower is better), followed by geometric means. */
export function ratioTable(rows: readonly Row[]): string {
  const lines = rows.map((row) => {
    const { pair, yard, making, published } = row
    const { patchBytes } = making
    const best = bestOther(row)
    const fetched = published?.update.down
    return {
      name: `${pair.id} ${pair.name} ${pair.kind}`,
      values: [
        [patchBytes, yard.zstd],
        [patchBytes, yard.dedupe],
        [patchBytes, yard.patchFrom],
        [patchBytes, best?.bytes],
        [patchBytes, pair.anchor?.ours],
        ...(fetched === undefined ? [] : [[fetched, yard.patchFrom]])
      ] as const,
      best: best?.name ?? '-'
    }
  })
  const body = lines.map(({ name, values, best }) => [
    name,
    ...Array.from({ length: 6 }, (_, i) => ratio(values[i]?.[0] ?? 0, values[i]?.[1])),
    best
  ])
  const means = Array.from({ length: 6 }, (_, i) => {
    const found = lines.flatMap(({ values }) => {
      const [bytes, baseline] = values[i] ?? []
      return bytes == null || baseline == null || baseline === 0 ? [] : [bytes / baseline]
    })
    return found.length === 0 ? '-' : geometricMean(found).toFixed(3)
  })
  const head = ['patch / ...', 'zstd -19', 'dedupe', 'patch-from', 'best', 'prototype']
  const all = body.length > 1 ? [...body, ['geometric mean', ...means, '']] : body
  return table([...head, 'fetched / patch-from', 'best is'], all)
}

/** Traffic for an update, an update without patches and a first install. */
export function wireTable(rows: readonly Row[]): string {
  const head = [
    'bytes on the wire',
    'update',
    'sent',
    'by',
    'without patches',
    'by',
    'newcomer',
    'by'
  ]
  const body = rows.flatMap(({ pair: { id }, published }) => {
    if (published === null) return []
    const { update, chunks, first, treeBytes } = published
    const without = [chunks.down, chunks.route]
    const patched = [update.down, update.up, update.route]
    const newcomer = [first?.down ?? null, first?.route ?? '-']
    return [[id, ...patched, ...without, ...newcomer, treeBytes]]
  })
  return table([...head, 'tree core'], body)
}

/** Time and memory to create and apply patches. */
export function costTable(rows: readonly Row[]): string {
  const head = ['cost', 'make s', 'MB/core s', 'make MB', 'B/window B', 'apply MB/s', 'apply MB']
  return table(
    [...head, 'tree s', 'tree CPU s'],
    rows.map(({ pair, making, applying }) => [
      pair.id,
      making.cpuS.toFixed(1),
      (making.changedBytes / making.cpuS / 1e6).toFixed(2),
      (making.rssBytes / 1e6).toFixed(0),
      // Node's own memory dominates for small windows.
      making.windowBytes < 5e6 ? null : (making.rssBytes / making.windowBytes).toFixed(1),
      (applying.madeBytes / applying.applyS / 1e6).toFixed(0),
      (applying.rssBytes / 1e6).toFixed(0),
      applying.wholeS.toFixed(1),
      applying.wholeCpuS.toFixed(1)
    ])
  )
}

/** MB per CPU second of scanning and encoding, and as a ratio to plain brotli on the same bytes. */
export function speedTable(rows: readonly Row[]): string {
  return table(
    ['speed', 'scan MB/s', 'chunks MB/s', '/ brotli', 'stream MB/s', '/ brotli'],
    rows.map(({ pair, making: { speeds } }) => [
      pair.id,
      speeds?.scan.toFixed(0) ?? null,
      ...[speeds?.chunks, speeds?.stream].flatMap((speed) =>
        speed ? [speed.ours.toFixed(2), (speed.ours / speed.yardstick).toFixed(2)] : [null, null]
      )
    ])
  )
}

/** Bytes written to disk by an update, and protocol overhead in both directions. */
export function overheadTable(rows: readonly Row[]): string {
  return table(
    ['overhead', 'changed B', 'written B', 'chunks wire %', 'patch wire %'],
    rows.map(({ pair, making, applying, published }) => [
      pair.id,
      making.changedBytes,
      applying.writtenBytes,
      published && overhead(published.chunks, published.chunkBytes),
      published && overhead(published.update, published.patchBytes)
    ])
  )
}

function overhead(wire: { down: number; up: number } | null, bytes: number | null): string | null {
  if (wire === null || bytes === null || bytes === 0) return null
  return ((100 * (wire.down + wire.up - bytes)) / bytes).toFixed(2)
}

export function targetTable(results: readonly TargetResult[]): string {
  const lines = results.map(({ id, what, isMet, figure }) => {
    const verdict = isMet === null ? '-' : isMet ? 'met' : 'NOT MET'
    return `${id.padEnd(4)} ${verdict.padEnd(8)} ${what}: ${figure}`
  })
  return lines.join('\n')
}
