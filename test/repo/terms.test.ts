/** Keeps the meanings that docs/glossary.md gives to `hold`, in the manual and in messages. */
import { readFileSync } from 'node:fs'
import test from 'brittle'
import { pagesIn } from '../support/docs/pages.ts'
import { readCode, sourceFiles } from '../support/sources.ts'

const heldRollout =
  /\b(?:rollout\s+(?:is|was|stays)\s+`?(?:held|on\s+hold)|holds?\s+(?:a|the)\s+rollout|held\s+rollout)\b/i

test('a rollout is blocked, and only a node is on hold', (t) => {
  const pages = ['README.md', ...pagesIn('docs', 'spec')]
  const texts = [
    ...pages.map((path) => [path, readFileSync(path, 'utf8')] as const),
    ...sourceFiles('lib').map((path) => [path, readCode(path)] as const)
  ]
  t.alike(
    texts.filter(([, text]) => heldRollout.test(text)).map(([path]) => path),
    []
  )
  t.ok(heldRollout.test('a brake holds\nthe rollout'), 'a wrong use is detected')
  t.absent(heldRollout.test('the rollout waits for a node on hold'))
})
