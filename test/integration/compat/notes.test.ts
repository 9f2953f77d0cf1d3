import { readFileSync } from 'node:fs'
import test from 'brittle'
import {
  erasNote,
  changedNotes,
  overridesNote,
  readPersistedState,
  rolloutNote
} from '../../../lib/daemon/node/journal-notes.ts'
import { fixturePath, missing, Observations, type Contract } from '../../support/compat/contract.ts'

function valuesOf(notes: Iterable<readonly [string, string]>): Contract {
  const seen = new Observations()
  for (const [key, text] of notes) seen.add(key, JSON.parse(text), 'values')
  return seen.contract()
}

test('every field of every journal note survives being read and written', (t) => {
  const stored = JSON.parse(readFileSync(fixturePath('notes.json'), 'utf8')) as object
  const notes = new Map(Object.entries(stored).map(([key, note]) => [key, JSON.stringify(note)]))
  const written = valuesOf([
    [rolloutNote.key, rolloutNote.encode(rolloutNote.read(notes))],
    [erasNote.key, erasNote.encode(erasNote.read(notes))],
    [overridesNote.key, overridesNote.encode(overridesNote.read(notes))],
    ...changedNotes(readPersistedState(new Map()), readPersistedState(notes))
  ])
  t.is(notes.size, 10)
  t.alike(missing(valuesOf(notes), written), [])
})

test('an invalid pin is an error, not an unpinned node', async (t) => {
  await t.exception(() => overridesNote.read(new Map([['words', '{"pinned":7}']])), /"pinned"/)
})
