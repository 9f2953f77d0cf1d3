import test from 'brittle'
import { current, lastRelease } from './builds.ts'
import {
  assertContract,
  missing,
  Observations,
  type Contract
} from '../../support/compat/contract.ts'
import { commandsOf, emittedNames, exportsOf } from './surface.ts'

const { name, fixtures } = lastRelease

test(`exports, methods and exit codes of ${name} still exist`, async (t) => {
  assertContract(t, `${fixtures}exports.json`, await exportsOf(current))
})

test(`commands and flags of ${name} still exist`, (t) => {
  assertContract(t, `${fixtures}commands.json`, commandsOf(current))
})

test(`log events, JSON tags and metrics of ${name} keep their names and fields`, (t) => {
  assertContract(t, `${fixtures}emitted.json`, emittedNames(current))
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
