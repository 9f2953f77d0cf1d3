import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'brittle'

/** By subject, entries such as `data.running.label:string` or `data.state=idle`. */
export type Contract = Readonly<Record<string, readonly string[]>>

/** Fields that hold text for people, which may be reworded. */
const PROSE = /(?:^|\.)(?:message|hint|text|sentence|waits|lines|error)(?:\[\])?$/
/** Fields whose value depends on the machine, on timing or on the random rollout order. */
const VARIABLE = /(?:^|\.)(?:platform|arm|by|saidWord)$/
/**
 * Entries that depend on timing: a signal, listed only while there is evidence against it; a statement
 * that a feed delivers before gossip; a cache that is written only while a step is under way; and the
 * remedies of a rollout that the dashboard takes for stalled until it has the evidence.
 */
const OPTIONAL =
  /\banalysis\.evidence\.|^from=feed$|^publisher\/steps$|^rollouts\[\]\.outlook\.remedies\[/
const ID = /^[a-z0-9]{52}$|^[0-9a-f]{64}$/
const KEYWORD = /^(?:[a-z][a-z.-]{0,30}|[A-Z][A-Z_]+)$/

/**
 * `fields`: names only. `shape`: also types, keywords and exit codes. `values`: also every other
 * value except prose.
 */
export type Detail = 'fields' | 'shape' | 'values'

/** Collects what a build outputs and stores, in a form that tolerates added fields. */
export class Observations {
  readonly #subjects = new Map<string, Set<string>>()

  add(subject: string, value: unknown, detail: Detail = 'shape'): void {
    this.addNames(subject, flatten(value, '', detail))
  }

  addNames(subject: string, names: readonly string[]): void {
    this.#subjects.set(subject, new Set([...(this.#subjects.get(subject) ?? []), ...names]))
  }

  contract(): Contract {
    const subjects = [...this.#subjects.keys()].toSorted()
    return Object.fromEntries(
      subjects.map((s) => [s, [...(this.#subjects.get(s) ?? [])].toSorted()])
    )
  }
}

function flatten(value: unknown, path: string, detail: Detail): string[] {
  if (value === undefined) return []
  const own = path === '' ? [] : [path]
  if (Array.isArray(value))
    return [...own, ...value.flatMap((v) => flatten(v, `${path}[]`, detail))]
  if (typeof value === 'object' && value !== null) {
    const fields = Object.entries(value).flatMap(([key, field]) => {
      const name = detail !== 'values' && ID.test(key) ? '*' : key
      return flatten(field, [...own, name].join('.'), detail)
    })
    return [...own, ...fields]
  }
  if (value === null || detail === 'fields') return own
  const typed = [...own, `${path}:${typeof value}`]
  if (PROSE.test(path) || VARIABLE.test(path)) return typed
  const text = typeof value === 'string' ? value : JSON.stringify(value)
  const isKeyword = typeof value === 'string' ? KEYWORD.test(value) : /^(?:exit|edge|v)$/.test(path)
  const isExact = isKeyword || (detail === 'values' && !/[\s/]/.test(text))
  return isExact ? [...typed, `${path}=${text}`] : typed
}

/** The subjects and entries of `expected` that `actual` lacks. */
export function missing(expected: Contract, actual: Contract): string[] {
  return Object.entries(expected).flatMap(([subject, entries]) => {
    const found = actual[subject]
    if (found === undefined) return [subject]
    return entries
      .filter((entry) => !found.includes(entry) && !OPTIONAL.test(entry))
      .map((entry) => `${subject}: ${entry}`)
  })
}

export function fixturePath(name: string): string {
  return join(process.cwd(), 'fixtures', 'compat', name)
}

/** Asserts that everything recorded in the fixture `name` is still there. */
export function assertContract(t: TestContext, name: string, actual: Contract): void {
  const expected = JSON.parse(readFileSync(fixturePath(name), 'utf8')) as Contract
  const count = Object.values(expected).flat().length
  t.ok(count > 0, `${name} has ${count} entries`)
  t.alike(missing(expected, actual), [], `nothing in ${name} was removed or renamed`)
}
