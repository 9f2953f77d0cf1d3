/** A sample of `npm run suite -- outages --gross`, with each cause of a failure. */
import test from 'brittle'
import { drawGrossHistory, playGross } from '../../support/histories/gross-history.ts'

test('a gross failure ends within minutes, whenever it begins', { timeout: 600_000 }, async (t) => {
  // Short outages that add up, and a failure that begins just before the last node passes.
  for (const seed of [...Array.from({ length: 12 }, (_, index) => index + 1), 92, 114])
    t.is((await playGross(drawGrossHistory(seed))).violation, null)
})
