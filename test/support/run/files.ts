/** Decides which test files run, and which share a process. */
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Lane } from './scheduler.ts'
import { cpuSecondsOf, isHeavy, isSlow } from './times.ts'

export const suites = ['default', 'rest', 'slow', 'e2e', 'all', 'opt-in', 'release'] as const
export type Suite = (typeof suites)[number]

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
/** These run on a simulated clock, or without one. */
const computing =
  /^test\/(?:unit|e2e\/(?:rollout|sim|histories))\/|\/(?:(?:node|updater)\/histories|simulated-kills|node-trust)\.test/
/** Loading the modules is a large part of these files' time. */
const sharing = /^test\/(?:repo|security|integration\/(?:cli|daemon|host|library|net|publisher))\//
/** Starts its importer's process again, with all of that process's files. */
const namespaceHarness = 'test/support/own-network.ts'
/** Longer batches save little more loading, and leave a core idle at the end of a run. */
const batchSeconds = 32
/** A test that is or imports one of these starts several daemons. */
export const fleetHarnesses: readonly string[] = [
  'test/demo/fleet.ts',
  'test/e2e/compat/aged.ts',
  'test/e2e/compat/fleet.ts',
  'test/e2e/compat/mixed.test.ts',
  'test/e2e/compat/private.test.ts',
  'test/e2e/compat/problems-fleet.test.ts',
  'test/e2e/compat/variables.test.ts',
  'test/support/docs/pasting-shell.ts',
  'test/support/package/guide-shell.ts'
]
/** Starts a single daemon, and then waits for minutes. */
const singleNodeHarness = 'test/support/fleet/measured-node.ts'

/** Whether `npm test` runs the file because it is expected to take little CPU time. */
export function isQuick(file: string): boolean {
  return /^test\/(?:unit|repo)\//.test(file) && !isHeavy(file)
}

/** The files whose path contains one of `parts`; without parts, the files of `suite`. */
export function selectFiles(
  files: readonly string[],
  suite: Suite,
  parts: readonly string[]
): string[] {
  return files.filter((file) => {
    if (parts.length > 0) return parts.some((part) => file.includes(part))
    if (isOptIn(file) || suite === 'opt-in' || suite === 'release') return false
    const isDefault = isQuick(file) || endToEndSample.includes(file)
    if (suite === 'default') return isDefault
    if (suite === 'rest') return !isDefault && !isSlow(file)
    if (suite === 'slow') return isSlow(file)
    return suite === 'all' || file.startsWith('test/e2e/')
  })
}

/** Short files of one top-level module share a process, and so load that module once. */
export function batchesOf(files: readonly string[]): Batch[] {
  const batches: Batch[] = []
  const open = new Map<string, string[]>()
  for (const file of files.toSorted()) {
    const lane = laneOf(file)
    const group = processGroupOf(file, lane)
    const earlier = open.get(group)
    if (earlier !== undefined && secondsOf([...earlier, file]) <= batchSeconds) {
      earlier.push(file)
      continue
    }
    const batch = [file]
    open.set(group, batch)
    batches.push({ files: batch, lane })
  }
  return batches
}

/** Files with the same result may share a process. */
function processGroupOf(file: string, lane: Lane): string {
  if (lane === 'compute') return `${lane} ${moduleOf(file)}`
  if (lane === 'fleet' || !sharing.test(file) || testModulesOf(file).has(namespaceHarness))
    return file
  // This patch lasts as long as the process, and other processes cannot open the keys made with it.
  return `${lane} ${moduleOf(file)} ${sourceOf(file).includes('useFastKeyDerivation()')}`
}

function sourceOf(file: string): string {
  return existsSync(file) ? readFileSync(file, 'utf8') : ''
}

function moduleOf(file: string): string {
  return dirname(file).split('/').slice(0, 3).join('/')
}

export function laneOf(file: string): Lane {
  if (computing.test(file)) return 'compute'
  const imported = testModulesOf(file)
  const startsDaemons = fleetHarnesses.some((harness) => imported.has(harness))
  return isOptIn(file) || (startsDaemons && !imported.has(singleNodeHarness)) ? 'fleet' : 'service'
}

const testImports = new Map<string, readonly string[]>()

/** The file, and all test code that it loads. */
function testModulesOf(file: string): ReadonlySet<string> {
  const modules = new Set([file])
  for (const path of modules) {
    const direct = testImports.get(path) ?? importsOf(path).filter((one) => one.startsWith('test/'))
    testImports.set(path, direct)
    for (const next of direct) modules.add(next)
  }
  return modules
}

/** The files of this repository that a file imports directly. */
export function importsOf(file: string): string[] {
  const found = sourceOf(file).matchAll(
    /^(?!import type).*from '(\.[^']+)'$|\bimport\('(\.[^']+)'\)/gm
  )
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
export function longestFirst(batches: readonly Batch[]): Batch[] {
  return batches.toSorted((a, b) => secondsOf(b.files) - secondsOf(a.files))
}

function secondsOf(files: readonly string[]): number {
  return files.reduce((sum, file) => sum + Math.max(cpuSecondsOf(file), assumedSeconds(file)), 0)
}

/** The wall time of a file that mostly waits, which its CPU time does not show. */
function assumedSeconds(file: string): number {
  if (/\/e2e\/(?:compat|fleet|package)\/|histories|simulated-kills/.test(file)) return 60
  if (/\/e2e\/(?:rollout|sim)\//.test(file)) return 8
  // These wait for a minute or more, and a run must not end with them.
  if (/\/e2e\/|\/library\/updater\/updater|swarm-address|further-processes/.test(file)) return 40
  if (!isQuick(file)) return 4
  return file.startsWith('test/unit/core/') ? 1 : 2
}
