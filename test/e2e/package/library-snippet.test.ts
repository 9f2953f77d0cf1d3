import test from 'brittle'
import { runSnippets } from '../../support/package/run-snippets.ts'

test(
  'the README snippet survives two releases, a bad one and a kill',
  { timeout: 300_000 },
  async (t) => {
    t.is(await runSnippets(t, ['README.md']), 1)
  }
)
