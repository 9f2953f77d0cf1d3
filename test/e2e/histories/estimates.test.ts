/** The times that commands name, on fleets that are slower than their plan. */
import test from 'brittle'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { checkSlowFleet, judge, slowFleets } from '../../support/histories/stated-times.ts'
import { TimedWorld, timeRollout } from '../../support/histories/timed-rollout.ts'

const timeout = 5 * MINUTE
const chain = slowFleets['a chain with a block every 150 s']!

for (const [name, fleet] of Object.entries(slowFleets)) {
  test(`the times are right for ${name}`, { timeout }, async (t) => {
    t.is(await checkSlowFleet(fleet), null)
  })
}

test('where chance decides, the wait is named in place of a time', { timeout }, async (t) => {
  const fleet = { ...chain, nodes: 1, blockMs: 10 * MINUTE }
  const { review, followed } = await timeRollout(fleet)
  t.ok(/between \d+ min and \d+ min$/.test(review.text!), review.text!)
  t.is(judge(review, fleet), 'right')
  t.alike(new Set(followed.map(({ progress }) => progress!.leftMs)), new Set([null]))
  const waits =
    /^server-\d+: waiting for metric work to rise twice, as it does about every \d+ min$/
  t.ok(followed.some(({ progress }) => waits.test(progress!.awaited ?? '')))
})

test("the wait that a node's why names for a queued release is real", { timeout }, async (t) => {
  const world = new TimedWorld({ ...chain, app: 'server', nodes: 3, traffic: 10, hasShadows: true })
  await world.begin()
  await world.release()
  await world.pass(MINUTE)
  await world.release()
  await world.pass(5 * SECOND)
  const { node } = world.online[0]!
  const { queued } = await node!.why(null)
  const statedMin = Number(/for at least ([\d.]+) min/.exec(JSON.stringify(queued))?.[1])
  const startMs = world.network.nowMs
  const third = world.checker.releases.at(-1)!.name
  while ((await node!.status()).rollout?.release !== third) await world.pass(5 * SECOND)
  const realMin = (world.network.nowMs - startMs) / MINUTE
  t.ok(realMin >= statedMin - 1 && realMin <= 2 * statedMin, `${statedMin} and ${realMin} min`)
})

test('the first release is in service until its upgrade has completed', { timeout }, async (t) => {
  const { followed } = await timeRollout({ ...chain, app: 'server', nodes: 1, traffic: 10 })
  const shown = followed.map(({ progress }) => progress!.inService)
  t.alike(
    new Set(shown.map((one) => `${one?.label} on ${one?.running}`)),
    new Set(['1.0.0 on 1', '1.0.0 on 0'])
  )
})

test('a first release that nodes still watched stays in service', { timeout }, async (t) => {
  const world = new TimedWorld({ ...chain, app: 'server', nodes: 1, traffic: 10 })
  await world.team.found()
  await world.join()
  await world.pass(30 * SECOND)
  await world.release()
  const follower = world.observe(world.team.laptop)
  const shown = new Set<string>()
  for (let i = 0; i < 30; i++) {
    await world.pass(5 * SECOND)
    await follower.ask()
    const { inService } = follower.poll().progress
    shown.add(`${inService?.label} on ${inService?.running}`)
  }
  t.alike([...shown], ['1.0.0 on 1', '1.0.0 on 0', '2.0.0 on 1'])
})
