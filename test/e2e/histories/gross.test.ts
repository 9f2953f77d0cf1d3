/** A sample of `npm run suite -- outages --gross`, with each cause of a failure. */
import test from 'brittle'
import { drawGrossHistory, playGross } from '../../support/histories/gross-history.ts'

test('a gross failure ends within minutes, whenever it begins', { timeout: 600_000 }, async (t) => {
  for (let seed = 1; seed <= 12; seed++)
    t.is((await playGross(drawGrossHistory(seed))).violation, null)
})
