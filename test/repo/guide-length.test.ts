/** Keeps the guides short. Thresholds, races and rare exceptions belong in spec/. */
import { readdirSync, readFileSync } from 'node:fs'
import test from 'brittle'

const maxWords = 37_000
const referencePages = new Set(['benchmarks.md', 'ota-json.md'])

test('the guides have at most 37,000 words, as "wc -w" counts them', (t) => {
  const guides = readdirSync('docs').filter(
    (name) => name.endsWith('.md') && !referencePages.has(name)
  )
  const words = guides.flatMap((name) => readFileSync(`docs/${name}`, 'utf8').match(/\S+/g) ?? [])
  t.ok(guides.includes('glossary.md'), 'the guides were found')
  t.ok(words.length <= maxWords, `${words.length} words`)
})
