/** Apps with the short form lose no confirmed write. `TEST_HISTORIES` and `--seed` play more histories. */
import test from 'brittle'
import { placeOf, playOrders } from '../../../support/host/orders-history.ts'

const first = Number(process.env['TEST_SEED'] ?? 1)
const histories = Number(process.env['TEST_HISTORIES'] ?? 4)

for (let seed = first; seed < first + histories; seed++) {
  test(`no order in ${placeOf(seed)} is lost (seed ${seed})`, { timeout: 180_000 }, async (t) => {
    t.is(await playOrders(t, seed), null)
  })
}
