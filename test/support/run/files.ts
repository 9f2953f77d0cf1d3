/** Decides which test files run, and which share a process. */
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { heavyFiles } from './heavy.ts'
import type { Lane } from './scheduler.ts'

export const suites = ['default', 'rest', 'e2e', 'all', 'opt-in'] as const
export type Suite = (typeof suites)[number]

/** Wall seconds of earlier runs, by test file. */
export type Durations = Readonly<Record<string, number>>

/** Files that run in one process, in this order. */
export interface Batch {
  readonly files: readonly string[]
  readonly lane: Lane
}

/** With these, a pass of the default suite means that a release reaches a node. */
export const endToEndSample: readonly string[] = [
  'test/e2e/fleet/fast-plan.test.ts',
  'test/integration/cli/publish/release.test.ts'
]
/** Files in these folders take minutes each, and run only when selected by path. */
export const isOptIn = (file: string): boolean => /\/(?:long|acceptance)\//.test(file)
const computing = /^test\/(?:unit|e2e\/rollout|e2e\/sim)\//
/** Larger batches save little more loading, and leave a core idle at the end of a run. */
const batchFiles = 16
/** A test that imports one of these starts daemons. */
export const fleetHarnesses: readonly string[] = [
  'test/demo/fleet.ts',
  'test/e2e/compat/workspace.ts',
  'test/support/package/guide-shell.ts'
]
/** Starts a single daemon, and then waits for minutes. */
const singleNodeHarness = 'test/support/fleet/measured-node.ts'

/** Whether `npm test` runs the file because it is expected to take little CPU time. */
export function isQuick(file: string): boolean {
  return /^test\/(?:unit|repo)\//.test(file) && !heavyFiles.includes(file)
}

/** The files whose path contains one of `parts`; without parts, the files of `suite`. */
export function selectFiles(
  files: readonly string[],
  suite: Suite,
  parts: readonly string[]
): string[] {
  return files.filter((file) => {
    if (parts.length > 0) return parts.some((part) => file.includes(part))
    if (isOptIn(file) || suite === 'opt-in') return false
    const isDefault = isQuick(file) || endToEndSample.includes(file)
    if (suite === 'default') return isDefault
    if (suite === 'rest') return !isDefault
    return suite === 'all' || file.startsWith('test/e2e/')
  })
}

/** Computing files of one top-level module share a process, and so load that module once. */
export function batchesOf(files: readonly string[]): Batch[] {
  const batches: { files: string[]; lane: Lane }[] = []
  for (const file of files.toSorted()) {
    const [lane, last] = [laneOf(file), batches.at(-1)]
    const fits = last?.lane === 'compute' && last.files.length < batchFiles
    if (lane === 'compute' && fits && moduleOf(last.files[0] ?? '') === moduleOf(file)) {
      last.files.push(file)
    } else batches.push({ files: [file], lane })
  }
  return batches
}

function moduleOf(file: string): string {
  return dirname(file)
    .split('/')
    .slice(0, file.startsWith('test/unit/core/') ? 4 : 3)
    .join('/')
}

export function laneOf(file: string): Lane {
  if (computing.test(file)) return 'compute'
  const imported = new Set([file])
  for (const path of imported) for (const next of testImportsOf(path)) imported.add(next)
  const startsDaemons = fleetHarnesses.some((harness) => imported.has(harness))
  return isOptIn(file) || (startsDaemons && !imported.has(singleNodeHarness)) ? 'fleet' : 'service'
}

function testImportsOf(file: string): string[] {
  return importsOf(file).filter((path) => path.startsWith('test/'))
}

/** The files of this repository that a file imports directly. */
export function importsOf(file: string): string[] {
  const source = existsSync(file) ? readFileSync(file, 'utf8') : ''
  const found = source.matchAll(/^(?!import type).*from '(\.[^']+)'$|\bimport\('(\.[^']+)'\)/gm)
  return [...found].map(([, path, lazyPath = '']) => join(dirname(file), path ?? lazyPath))
}

/** Part `index` of `count`, from 1. Every machine divides the same items alike, lane by lane. */
export function shardOf<T extends { readonly lane: Lane }>(
  items: readonly T[],
  index: number,
  count: number
): T[] {
  return items
    .toSorted((a, b) => a.lane.localeCompare(b.lane))
    .filter((_, position) => position % count === index - 1)
}

/** Sorts slow batches first, so that a run does not end with one on an idle machine. */
export function longestFirst(batches: readonly Batch[], durations: Durations): Batch[] {
  const seconds = ({ files }: Batch): number =>
    files.reduce((sum, file) => sum + (durations[file] ?? assumedSeconds(file)), 0)
  return batches.toSorted((a, b) => seconds(b) - seconds(a))
}

/** For a file that has never run. */
function assumedSeconds(file: string): number {
  if (/\/e2e\/(?:compat|fleet|package)\//.test(file)) return 60
  return file.includes('/e2e/') ? 20 : 2
}
