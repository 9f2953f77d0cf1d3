/** Keeps the guides short. Thresholds, races and rare exceptions belong in docs/reference/. */
import { readdirSync, readFileSync } from 'node:fs'
import test from 'brittle'
import { readSection } from '../support/docs/tables.ts'

const referencePages = new Set(['benchmarks.md', 'ota-json.md'])
const read = (path: string): string => readFileSync(path, 'utf8')
/** Counts as `wc -w` does. */
const countWords = (texts: readonly string[]): number => texts.join(' ').match(/\S+/g)?.length ?? 0
const guides = readdirSync('docs')
  .filter((name) => name.endsWith('.md') && !referencePages.has(name))
  .map((name) => `docs/${name}`)

test('the README and the guides have at most 28,000 words', (t) => {
  const words = countWords(['README.md', ...guides].map(read))
  t.ok(guides.includes('docs/glossary.md'), 'the guides were found')
  t.ok(words <= 28_000, `${words} words`)
})

test("the way from the README to a network's first release has at most 6,000 words", (t) => {
  const words = countWords([
    ...['README.md', 'docs/how-it-works.md', 'docs/maintainers.md', 'docs/run-a-node.md'].map(read),
    readSection('docs/servers.md', 'Install Upswell'),
    readSection('docs/recipes.md', 'kubo'),
    readSection('docs/operating.md', 'Back up a publisher')
  ])
  t.ok(words <= 6_000, `${words} words`)
})

test('no guide tells what a particular release of Upswell did', (t) => {
  const release = /(?<![\d.])0\.[1-9]\d*\.0\b/
  t.alike(
    ['README.md', 'SECURITY.md', ...guides].filter((path) => release.test(read(path))),
    []
  )
  t.ok(release.test('Nodes before 0.31.0 ignore it.'), 'a version is detected')
})
