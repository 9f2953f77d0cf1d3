/** Nothing goes around the two functions that keep the switch rule's promise. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { repoRoot } from '../support/paths.ts'

function filesWith(folder: string, pattern: RegExp): string[] {
  const root = join(repoRoot, folder)
  return readdirSync(root, { recursive: true, encoding: 'utf8' }).filter(
    (name) => name.endsWith('.ts') && pattern.test(readFileSync(join(root, name), 'utf8'))
  )
}

test('only the proof completes a run', (t) => {
  t.alike(filesWith('lib/core/rollout', /phase: 'completed'/), [join('outcome', 'proof.ts')])
})

test('no caller asks the switch rule with a constant for a fact', (t) => {
  t.ok(filesWith('lib', /findGround\(\{/).length > 0)
  t.alike(filesWith('lib', /findGround\(\{[^}]*: (?:true|false)\b/), [])
})
