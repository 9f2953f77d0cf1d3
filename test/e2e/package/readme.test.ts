// Installs the package, runs the README's examples and follows docs/getting-started.md until
// a node serves. The long suite covers the rest of the page.
import test from 'brittle'
import { followGuide } from '../../support/package/follow-guide.ts'
import { runSnippets } from '../../support/package/run-snippets.ts'

test('the packed package works in an empty project', { timeout: 580_000 }, async (t) => {
  const followed = await followGuide(t, '## Version 2')
  t.ok(followed >= 5, 'the commands were found')
})

test(
  'the README snippet survives two releases, a bad one and a kill',
  { timeout: 300_000 },
  async (t) => {
    t.is(await runSnippets(t, ['README.md']), 1)
  }
)
