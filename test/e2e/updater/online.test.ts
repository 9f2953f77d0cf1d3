// Programs that stay online and record `errors`, on a virtual clock with default timers.
// `TEST_HISTORIES=100` plays that many good releases with a steady error rate.
import test from 'brittle'
import { toHex } from '../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../lib/core/base/units.ts'
import { dataFormatExtension } from '../../../lib/core/records/authority/data-format.ts'
import type { StateRules } from '../../../lib/core/records/ota-json/types.ts'
import type { Version } from '../../support/histories/updaters/hub.ts'
import {
  apis,
  OnlineFleet,
  playSteadyErrors
} from '../../support/histories/updaters/online-fleet.ts'

const options = { timeout: 10 * MINUTE }
const firstSeed = Number(process.env['TEST_SEED'] ?? 1)
const histories = Number(process.env['TEST_HISTORIES'] ?? 1)

const isHalted = ({ hub }: OnlineFleet, { id }: Version): boolean =>
  hub.pool.finalVerdicts(toHex(id)).halted.length > 0

for (let seed = firstSeed + 1; seed <= firstSeed + histories; seed++) {
  test(`a steady error rate of 5 % is no regression, seed ${seed}`, options, async (t) => {
    t.is(await playSteadyErrors(seed), null)
  })
}

for (const api of apis) {
  test(`${api}: more errors stay in one program, and halt the release`, options, async (t) => {
    const fleet = await OnlineFleet.create({ seed: 1, api, followers: 1 })
    const bad = await fleet.release(0.5)
    t.ok(await fleet.pass(10 * MINUTE, () => fleet.reached(bad) > 0))
    await fleet.pass(MINUTE)
    await fleet.restart()
    t.ok(await fleet.pass(HOUR, () => isHalted(fleet, bad)), 'across a restart')
    await fleet.pass(5 * MINUTE)
    t.alike([fleet.reached(bad), fleet.running(bad)], [1, 0])
  })
}

test('more errors stay in one program of an open network', options, async (t) => {
  const fleet = await OnlineFleet.create({ seed: 2, api: 'subscribe', isOpen: true })
  const bad = await fleet.release(0.5, 'small')
  t.ok(await fleet.pass(HOUR, () => fleet.failedTries(bad) >= 2))
  await fleet.pass(20 * MINUTE)
  t.alike([fleet.reached(bad), fleet.running(bad)], [1, 0])
})

test('an outage that begins with the update does not fail the release', options, async (t) => {
  const fleet = await OnlineFleet.create({ seed: 3, api: 'subscribe', size: 3 })
  const good = await fleet.release(0.01)
  await fleet.pass(10 * MINUTE, () => fleet.reached(good) > 0)
  fleet.outage = 0.5
  await fleet.pass(10 * MINUTE)
  t.is(fleet.running(good), 0, 'the program has gone back to test the old version')
  fleet.outage = 0
  t.ok(await fleet.pass(2 * HOUR, () => fleet.running(good) === 3))
  t.is(fleet.failedTries(good), 0)
})

test('a program keeps a worse release that has converted its data', options, async (t) => {
  const fleet = await OnlineFleet.create({ seed: 4, api: 'subscribe', size: 3 })
  const ext = dataFormatExtension({ class: 'external', schema: 2, oneWay: true } as StateRules)
  const bad = await fleet.release(0.5, 'auto', { ext })
  t.ok(await fleet.pass(HOUR, () => fleet.failedTries(bad) > 0), 'it reports the failure')
  await fleet.pass(20 * MINUTE)
  t.alike([fleet.reached(bad), fleet.running(bad)], [1, 1])
})
