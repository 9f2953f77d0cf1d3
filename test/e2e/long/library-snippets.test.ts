import test from 'brittle'
import { runSnippets } from '../../support/package/run-snippets.ts'
import { manualPages } from '../../support/docs/pages.ts'

test('every library snippet runs from the tarball', { timeout: 600_000 }, async (t) => {
  const count = await runSnippets(t, manualPages(), { released: true })
  t.ok(count >= 10, `${count} snippets`)
})
