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

function actionsByRow(page: string): ReadonlyMap<string, string> {
  const rows = page.matchAll(/^\| ([a-z][a-z-]*) \| [^|]+ \| ([a-z-]+) \|/gm)
  return new Map([...rows].map(([, row = '', action = '']) => [row, action]))
}

// `why --json` and log events print these names.
test(`the rows of the table of blame of ${name} keep their names`, (t) => {
  const page = 'spec/blame.md'
  const before = actionsByRow(String(execFileSync('git', ['show', `${commit}:${page}`])))
  const now = actionsByRow(readFileSync(page, 'utf8'))
  t.ok(before.size > 0)
  t.alike(
    [...before.keys()].filter((row) => !now.has(row)),
    []
  )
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
