/** Maps the scenarios in docs/internals/scenarios.md to the tests that cover them. */
import type { TestResult } from './run/tap.ts'
import { readCode, sourceFiles } from './sources.ts'

export const attacksPage = 'docs/internals/scenarios.md'

/** A test's file and title. */
export interface ScenarioTest {
  readonly path: string
  readonly name: string
  /** Scenario numbers in the title, such as 41 for `S41`. */
  readonly scenarios: readonly number[]
}

/** All tests with a scenario number in their title. */
export function namedTests(): readonly ScenarioTest[] {
  const found: ScenarioTest[] = []
  for (const path of sourceFiles('test').toSorted()) {
    if (!path.endsWith('.test.ts')) continue
    const code = readCode(path)
    for (const match of code.matchAll(/\btest\(\s*(['"`])((?:\\.|(?!\1).)*)\1/gs)) {
      const name = match[2] ?? ''
      const numbers = scenariosIn(name)
      if (numbers.length > 0) found.push({ path, name, scenarios: [...new Set(numbers)] })
    }
  }
  return found
}

/** Test files by scenario number. */
export function filesByScenario(): ReadonlyMap<number, readonly string[]> {
  const found = new Map<number, string[]>()
  for (const { path, scenarios } of namedTests()) {
    for (const number of scenarios) {
      const paths = found.get(number) ?? []
      if (!paths.includes(path)) found.set(number, [...paths, path])
    }
  }
  return found
}

/** Formats numbers as ranges: `S1-S3 S7`. */
export function ranges(numbers: readonly number[]): string {
  const parts: string[] = []
  const sorted = numbers.toSorted((a, b) => a - b)
  for (let at = 0; at < sorted.length; at++) {
    const first = sorted[at]!
    while (sorted[at + 1] === sorted[at]! + 1) at++
    const last = sorted[at]!
    parts.push(first === last ? `S${first}` : `S${first}-S${last}`)
  }
  return parts.join(' ')
}

function scenariosIn(title: string): readonly number[] {
  return [...title.matchAll(/\bS(\d+)\b/g)].map((match) => Number(match[1]))
}

/** Summarizes a run. A scenario is verified if one of its tests passed and none failed. */
export function scenarioLine(all: readonly number[], results: readonly TestResult[]): string {
  const statuses = new Map<number, string>()
  // A later status overrides an earlier one.
  for (const status of ['skipped', 'passed', 'failed']) {
    const titles = results.filter((result) => result.status === status).map(({ name }) => name)
    for (const number of titles.flatMap(scenariosIn)) statuses.set(number, status)
  }
  const having = (status: string): readonly number[] =>
    all.filter((number) => (statuses.get(number) ?? 'not run') === status)
  const rest = ['failed', 'skipped', 'not run']
    .filter((status) => having(status).length > 0)
    .map((status) => `; ${status}: ${ranges(having(status))}`)
  return `scenarios: ${having('passed').length} of ${all.length} verified${rest.join('')}`
}

const upTo = (first: number, last: number): readonly number[] =>
  Array.from({ length: last - first + 1 }, (_, i) => first + i)

/** Trust and authority scenarios, each of which must have a test. */
export const trustScenarios: readonly number[] = [
  ...upTo(1, 48),
  ...upTo(54, 56),
  58,
  59,
  65,
  66,
  ...upTo(91, 101),
  103,
  104
]
const row = /^(\| S(\d+) *\|.*\|)([^|]*)\|$/gm

/** The rows of the page: number of the scenario and the test files it names. */
export function rowsOf(page: string): ReadonlyMap<number, readonly string[]> {
  const found = [...page.matchAll(row)].map((match) => {
    const files = [...(match[3] ?? '').matchAll(/`([^`]+)`/g)].map((name) => `test/${name[1]}`)
    return [Number(match[2]), files] as const
  })
  return new Map(found)
}

/** Returns the page with its test column updated. */
export function withTests(page: string): string {
  const shown = filesByScenario()
  return page.replaceAll(row, (_, start: string, number: string) => {
    const files = (shown.get(Number(number)) ?? []).map((path) => `\`${path.slice(5)}\``)
    return `${start} ${files.join(' ')} |`
  })
}
