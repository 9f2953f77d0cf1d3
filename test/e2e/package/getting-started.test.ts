// Installs the package, runs the README's first example and follows docs/guides/getting-started.md
// until a node serves. The long suite covers the rest of the page.
import test from 'brittle'
import { followGuide } from '../../support/package/follow-guide.ts'

test('the packed package works in an empty project', { timeout: 580_000 }, async (t) => {
  const followed = await followGuide(t, '## Version 2')
  t.ok(followed >= 5, 'the commands were found')
})
