// Real updaters on a virtual clock. `npm run suite -- histories --updaters` plays more histories.
import test from 'brittle'
import { DAY, HOUR, MINUTE } from '../../../lib/core/base/units.ts'
import type { Updater } from '../../../lib/library/updater/types.ts'
import { Audience, measureSpread } from '../../support/histories/updaters/audience.ts'
import { OnlineFleet } from '../../support/histories/updaters/online-fleet.ts'
import { playUpdaters } from '../../support/histories/updaters/play.ts'

const timeout = 10 * MINUTE

test('after the last fault, every updater reaches the release', { timeout }, async (t) => {
  for (const seed of [1, 2, 20_016, 30_003])
    t.is((await playUpdaters(seed)).violation, null, `seed ${seed}`)
})

test('a full disk delays a switch, and does not end the program', { timeout }, async (t) => {
  const fleet = await OnlineFleet.create({ seed: 1, api: 'updater', size: 1 })
  const program = fleet.programs[0]!
  const errors: string[] = []
  const updaters: Updater[] = []
  program.onUpdate = (updater) => {
    if (updaters.push(updater) > 1) return
    program.isFull = true
    updater.on('error', ({ error }) => errors.push(error.message))
  }
  const version = await fleet.release(0.01)
  await fleet.pass(5 * MINUTE)
  t.alike([fleet.running(version), errors[0]], [0, 'the disk is full'])
  await t.exception(updaters[0]!.apply(), /the disk is full/, 'a program can catch it')
  program.isFull = false
  await fleet.pass(30 * MINUTE)
  t.is(fleet.running(version), 1)
})

test("an update listener's own error stays an unhandled rejection", { timeout }, async (t) => {
  const fleet = await OnlineFleet.create({ seed: 1, api: 'updater', size: 1 })
  const seen = { rejections: [] as unknown[], events: 0 }
  const record = (reason: unknown) => void seen.rejections.push(reason)
  process.on('unhandledRejection', record)
  t.teardown(() => void process.off('unhandledRejection', record))
  const error = new Error('the listener has failed')
  const program = fleet.programs[0]!
  program.onUpdate = (updater) => {
    program.onUpdate = () => {}
    updater.on('error', () => seen.events++)
    // oxlint-disable-next-line typescript/no-misused-promises -- as in the guide
    updater.on('update', () => Promise.reject(error))
  }
  for (const release of [1, 2]) {
    const version = await fleet.release(0.01)
    await fleet.pass(HOUR)
    t.is(fleet.running(version), 1, `release ${release}`)
  }
  t.alike([[...new Set(seen.rejections)], seen.events], [[error], 0])
})

test('a good release spreads, and more errors stop one', { timeout }, async (t) => {
  const audience = { seed: 1, size: 10, isOpen: false }
  const good = await measureSpread({ ...audience, quality: 'good' })
  t.ok(good.hours !== null, `${good.reached} of 10 within four days`)
  const bad = await measureSpread({ ...audience, quality: 'errors' })
  t.ok(bad.reached <= 2, `${bad.reached} of 10`)
  t.ok(['hold', 'halted'].includes(bad.phase), bad.phase)
})

test('a failure holds an open network until the publisher widens', { timeout }, async (t) => {
  const audience = await Audience.create({ seed: 1, size: 5, isOpen: true })
  const { hub } = audience
  await audience.pass(12 * HOUR)
  const version = await audience.release('throws at start')
  await audience.pass(3 * DAY)
  await hub.boot()
  t.is(hub.phaseOf(version), 'hold', 'the seeder has kept the report')
  await audience.pass(9 * DAY)
  t.is(audience.reached(version), 1, 'neither its age nor a time limit ends the hold')
  await hub.widen(version, 'all')
  await audience.pass(2 * DAY)
  t.is(audience.reached(version), 5)
})
