import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import test from 'brittle'
import { current, lastRelease } from './builds.ts'
import {
  assertContract,
  missing,
  Observations,
  type Contract
} from '../../support/compat/contract.ts'
import { commandsOf, emittedNames, exportsOf } from './surface.ts'

const { name, commit, fixtures } = lastRelease

test(`exports, methods and exit codes of ${name} still exist`, async (t) => {
  assertContract(t, `${fixtures}exports.json`, await exportsOf(current))
})

test(`commands and flags of ${name} still exist`, (t) => {
  assertContract(t, `${fixtures}commands.json`, commandsOf(current))
})

test(`log events, JSON tags and metrics of ${name} keep their names and fields`, (t) => {
  assertContract(t, `${fixtures}emitted.json`, emittedNames(current))
})

/** The rows that one procedure has replaced, by the row that now serves their symptom too. */
const mergedRows: Readonly<Record<string, readonly string[]>> = {
  'second-attempt': [
    'second-start',
    'second-start-after-outage',
    'machine-up-once',
    'standstill-ended'
  ],
  'regression-returned': ['machine-down-only-with-release', 'standstill-returned'],
  'migration-or-outage': ['old-may-be-migrated'],
  'never-attributed': ['both-keep-failing'],
  'attempt-after-outage': ['start-after-outage'],
  'old-version-under-test': ['standstill-under-test'],
  'variables-refused': ['variables-regressed', 'variables-stopped-jobs'],
  'variables-failed': ['variables-of-first-install']
}

function actionsByRow(page: string): ReadonlyMap<string, string> {
  const rows = page.matchAll(/^\| ([a-z][a-z-]*) \| [^|]+ \| ([a-z-]+) \|/gm)
  return new Map([...rows].map(([, row = '', action = '']) => [row, action]))
}

// `why --json` and log events print these names.
test(`the rows of the table of blame of ${name} keep their names, unless merged`, (t) => {
  const page = 'spec/blame.md'
  const before = actionsByRow(String(execFileSync('git', ['show', `${commit}:${page}`])))
  const now = actionsByRow(readFileSync(page, 'utf8'))
  t.alike(
    new Set([...before.keys()].filter((row) => !now.has(row))),
    new Set(Object.values(mergedRows).flat())
  )
  for (const [row, replaced] of Object.entries(mergedRows))
    for (const old of replaced) t.is(now.get(row), before.get(old), `${row} acts as ${old} did`)
})

function contractOf(value: object, subject = 'event'): Contract {
  const seen = new Observations()
  seen.add(subject, value)
  return seen.contract()
}

test('a contract allows added fields and reworded text, and detects renames', (t) => {
  const value = { state: 'idle', message: 'done', list: [{ count: 1 }], pin: null }
  const changed = (change: object): string[] =>
    missing(contractOf(value), contractOf({ ...value, ...change }))
  t.alike(changed({ added: 1, message: 'finished' }), [])
  t.alike(changed({ state: 'ready' }), ['event: state=idle'])
  t.alike(changed({ pin: undefined }), ['event: pin'])
  t.alike(changed({ list: [{ count: '1' }] }), ['event: list[].count:number'])
  t.ok(changed({ list: [{ total: 1 }] }).includes('event: list[].count'))
  t.alike(missing(contractOf(value), contractOf(value, 'renamed')), ['event'])
})
