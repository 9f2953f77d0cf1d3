// Hotfixes, rollbacks and programs that cannot stay up: real updaters on a virtual clock.
// `TEST_HISTORIES=100` plays that many histories, from `TEST_SEED`.
import test from 'brittle'
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { asHotfix, withoutStages } from '../../../lib/core/rollout/plan/immediate-plan.ts'
import { OnlineUsers, playUrgent } from '../../support/histories/updaters/urgent.ts'

const options = { timeout: 10 * MINUTE }
const firstSeed = Number(process.env['TEST_SEED'] ?? 1)
const histories = Number(process.env['TEST_HISTORIES'] ?? 4)

for (let seed = firstSeed; seed < firstSeed + histories; seed++) {
  test(`few start a bad hotfix, and none waits long, seed ${seed}`, options, async (t) => {
    t.is(await playUrgent(seed), null)
  })
}

test('a hotfix does not pass while all its runs exit with an error', options, async (t) => {
  t.is(await playUrgent(23), null)
})

test('all download a hotfix at once, and offers stop if nobody restarts', options, async (t) => {
  const users = await OnlineUsers.create({ seed: 1, isOpen: true, size: 13 })
  const fix = await users.hub.release('good', asHotfix(users.plan))
  const offered = () => users.all.filter(({ offers }) => offers.length > 0)
  await users.pass(20 * SECOND)
  const downloads = users.all.filter(({ disk }) =>
    disk.files().some((file) => file.includes(toZ32(fix.id)))
  )
  t.alike([downloads.length, offered().length], [13, 1])
  await users.pass(8 * MINUTE)
  t.is(offered().length, 10)
  t.ok(offered().every(({ updater }) => updater.next?.label === fix.label))
})

test('an ordinary release passes on after an hour, and a late start counts', options, async (t) => {
  const users = await OnlineUsers.create({ seed: 2, isOpen: true, size: 2 })
  const version = await users.hub.release('good', users.plan)
  const offered = () => users.all.filter(({ offers }) => offers.length > 0)
  await users.pass(HOUR)
  const [first, ...others] = offered()
  t.is(others.length, 0)
  t.ok(await users.pass(10 * MINUTE, () => offered().length === 2))
  void first!.updater.restart()
  t.ok(await users.pass(10 * MINUTE, () => users.hub.phaseOf(version) === 'baking'))
})

test("one machine's failure blocks a hotfix until the author widens it", options, async (t) => {
  const users = await OnlineUsers.create({ seed: 3, isOpen: true, size: 3 })
  const fix = await users.hub.release('good', asHotfix(users.plan))
  await users.pass(MINUTE, () => users.all.some(({ offers }) => offers.length > 0))
  const unlucky = users.all.find(({ offers }) => offers.length > 0)!
  const others = users.all.filter((user) => user !== unlucky)
  for (const user of others) user.isActive = true
  await unlucky.updater.apply()
  await unlucky.updater.fail()
  await users.pass(3 * MINUTE)
  t.alike([users.hub.phaseOf(fix), users.starters(fix).length], ['hold', 0])
  await users.hub.widen(fix, 'all')
  t.ok(await users.pass(3 * MINUTE, () => others.every(({ runs }) => runs === fix)))
})

test('an outage that ends every version does not fail the release', options, async (t) => {
  const users = await OnlineUsers.create({ seed: 4, isOpen: false, size: 1 })
  const user = users.members[0]!
  const fix = await users.hub.release('good', asHotfix(users.plan))
  user.isActive = true
  await users.pass(MINUTE, () => user.offers.length > 0)
  user.hasOutage = true
  await users.pass(2 * MINUTE)
  user.hasOutage = false
  await users.pass(3 * MINUTE)
  const majors = user.started.map(({ label }) => label.at(-1)).join('')
  t.ok(/^122212+$/.test(majors), majors)
  t.alike([users.hasFailure(fix), users.hub.phaseOf(fix)], [false, 'completed'])
})

test('a user who has gone back is not asked to restart for the rollback', options, async (t) => {
  const users = await OnlineUsers.create({ seed: 5, isOpen: true, size: 1 })
  const { hub } = users
  const user = users.members[0]!
  user.isActive = true
  const bad = await hub.release('throws at start', asHotfix(users.plan))
  await users.pass(2 * MINUTE, () => users.hasFailure(bad))
  const fields = { supersedes: bad.id, copyOf: hub.versions[0]! }
  const back = await hub.release('good', withoutStages(users.plan), fields)
  await users.pass(2 * MINUTE)
  t.alike([user.offers, user.updater.next, user.updater.notices()], [[bad.label], null, {}])
  void user.updater.restart()
  t.ok(await users.pass(MINUTE, () => user.runs === back), 'a later start has its label')
})
