/** A fixed sample of `npm run suite -- outages --cut-off`, with each cause of a loss. */
import test from 'brittle'
import { MINUTE } from '../../../lib/core/base/units.ts'
import { drawCutOffHistory, playCutOff } from '../../support/histories/cut-off-history.ts'

const histories = [3, 5, 6, 7, 11, 15, 19, 23].map(drawCutOffHistory)

test(
  'a node comes back only from a release that cuts it off',
  { timeout: 5 * MINUTE },
  async (t) => {
    t.is(new Set(histories.map(({ cause }) => cause)).size, 8)
    for (const history of histories) t.is((await playCutOff(history)).violation, null)
  }
)
