/** A sample of `npm run suite -- outages --shared`, with each cause once, in all kinds of network. */
import test from 'brittle'
import { drawSharedHistory, playShared } from '../../support/histories/shared-history.ts'

test('findings add up across members, and good releases pass', { timeout: 600_000 }, async (t) => {
  for (let seed = 1; seed <= 8; seed++)
    t.is((await playShared(drawSharedHistory(seed))).violation, null)
})
