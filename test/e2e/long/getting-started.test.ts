// Follows all of docs/getting-started.md, including the upgrade and rollback.
import test from 'brittle'
import { followGuide } from '../../support/package/follow-guide.ts'

test(
  'every command in docs/getting-started.md works as documented',
  { timeout: 900_000 },
  async (t) => {
    const followed = await followGuide(t)
    t.ok(followed >= 8, 'the commands were found')
  }
)
