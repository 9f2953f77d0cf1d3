/** A sample of `npm run suite -- outages --gross`, with each cause of a failure. */
import test from 'brittle'
import { drawGrossHistory, playGross } from '../../support/histories/gross-history.ts'

test('a gross failure ends within minutes, whenever it begins', { timeout: 600_000 }, async (t) => {
  // Short outages that add up (92), a failure that begins just before the last node passes (114), and
  // outages that return during a second attempt (188), or end with each rollback (212).
  for (const seed of [...Array.from({ length: 12 }, (_, index) => index + 1), 92, 114, 188, 212])
    t.is((await playGross(drawGrossHistory(seed))).violation, null)
})
