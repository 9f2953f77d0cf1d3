/** An estimate is right within a factor of two in nine of ten rollouts, of any plan, app and network. */
import test from 'brittle'
import { HOUR } from '../../../lib/core/base/units.ts'
import { judge, Tally } from '../../support/histories/stated-times.ts'
import { drawTimedFleet, timeRollout } from '../../support/histories/timed-rollout.ts'
import { replay, seedFor } from '../../support/publisher/simulation.ts'

const rollouts = Number(process.env['TEST_HISTORIES'] ?? 100)
const first = seedFor(1)

test(`the times that are shown in ${rollouts} rollouts`, { timeout: HOUR }, async (t) => {
  const views = { review: new Tally(), '--wait': new Tally(), status: new Tally() }
  for (let seed = first; seed < first + rollouts; seed++) {
    const fleet = drawTimedFleet(seed)
    const { review, followed, asked } = await timeRollout(fleet)
    views.review.add([judge(review, fleet)])
    views['--wait'].add(followed.map((one) => judge(one, fleet)))
    views.status.add(asked.map((one) => judge(one, fleet)))
    if (judge(review, fleet) === 'wrong')
      t.comment(`${JSON.stringify(fleet)} took ${review.realMs} ms: ${review.text}`)
  }
  for (const [name, tally] of Object.entries(views)) {
    t.ok(tally.rightShare >= 0.9, `${name}: ${tally.toString()}; ${replay(first)}`)
    t.ok(tally.statedShare >= 0.75, `${name} does not avoid the question`)
  }
})
