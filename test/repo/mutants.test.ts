import { readFileSync } from 'node:fs'
import test from 'brittle'
import { applyEdit, mutants } from '../e2e/mutants/mutants.ts'

test('every mutant still applies to the code', (t) => {
  for (const [name, { edits }] of Object.entries(mutants)) {
    for (const edit of edits) {
      const source = readFileSync(new URL(`../../lib/${edit[0]}`, import.meta.url), 'utf8')
      t.not(applyEdit(source, edit), source, name)
    }
  }
})
