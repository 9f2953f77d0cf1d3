/** Maps the scenarios in test/security/README.md to the tests that cover them. */
import { readFileSync } from 'node:fs'
import type { TestResult } from './run/tap.ts'
import { readCode, sourceFiles } from './sources.ts'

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

/** The numbers of the scenarios on the page. */
export function listedScenarios(): readonly number[] {
  const rows = readFileSync('test/security/README.md', 'utf8').matchAll(/^\| S(\d+) /gm)
  return [...rows].map(([, number]) => Number(number))
}
