/** A program that follows a channel does not start a release against which the members' findings add up. */
import test from 'brittle'
import { HOUR, MINUTE } from '../../../lib/core/base/units.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { onePlan, SimulatedSubscriber } from '../../support/library/simulated-subscriber.ts'

/** The steps of the members that took the release, five minutes apart, and whether a follower waits. */
const cases: readonly (readonly [readonly string[], boolean])[] = [
  [['crashed', 'crashed'], true],
  [['works', 'retrying'], true],

  [['crashed'], false],
  [['old-crashed', 'old-crashed'], false],
  [['outage', 'outage'], false]
]

test('a follower gets no turn while several members crash or go back', async (t) => {
  const member = await SimulatedSubscriber.create()
  const { hub } = member
  const version = await hub.release('good', onePlan)
  const release = toZ32(version.id)
  await member.pass(HOUR, () => member.turns(version) > 0)
  member.subscription.running(release)
  await member.pass(HOUR)
  for (const [seed, [steps, waits]] of cases.entries()) {
    hub.statuses = steps.map((step, index) => ({
      key: Uint8Array.of(index),
      ageMs: 0,
      report: {
        channel: 'stable',
        running: version.id,
        faults: { turn: { release, step, forMs: index * 5 * MINUTE } }
      }
    }))
    const follower = await member.addFollower(seed + 2)
    await follower.pass(10 * MINUTE, () => follower.turns(version) > 0)
    t.is(follower.turns(version), waits ? 0 : 1, steps.join())
    hub.statuses = []
    await follower.pass(10 * MINUTE, () => follower.turns(version) > 0)
    t.is(follower.turns(version), 1, 'it starts once they have recovered')
    await follower.subscription.close()
  }
})
