// Programs that stay online and record `errors`, on a virtual clock with default timers.
// `TEST_HISTORIES=100` plays that many good releases with a steady error rate.
import test from 'brittle'
import { toHex } from '../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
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

const plans = ['auto', 'intermittent'] as const

const isHalted = ({ hub }: OnlineFleet, { id }: Version): boolean =>
  hub.pool.finalVerdicts(toHex(id)).halted.length > 0

for (let seed = firstSeed + 1; seed <= firstSeed + histories; seed++) {
  test(`a steady error rate of 5 % is no regression, seed ${seed}`, options, async (t) => {
    t.is(await playSteadyErrors(seed), null)
  })
}

/** The seconds from the update until the program goes back, and until it fails the release. */
async function timesToJudge(
  api: (typeof apis)[number],
  plan: (typeof plans)[number],
  { share, restarts }: { share: number; restarts: boolean }
): Promise<number[]> {
  const fleet = await OnlineFleet.create({ seed: 1, api, size: 1, rate: 20 })
  const bad = await fleet.release(share, plan)
  await fleet.pass(10 * MINUTE, () => fleet.reached(bad) > 0)
  const startMs = fleet.hub.clock.wallMs()
  if (restarts) await fleet.restart()
  const secondsUntil = async (isDone: () => boolean): Promise<number> =>
    (await fleet.pass(HOUR, isDone)) ? (fleet.hub.clock.wallMs() - startMs) / SECOND : NaN
  return [
    await secondsUntil(() => fleet.running(bad) === 0),
    await secondsUntil(() => fleet.failedTries(bad) >= 2)
  ]
}

for (const api of apis) {
  test(`${api}: an intermittent plan judges an online program as quickly`, options, async (t) => {
    for (const input of [
      { share: 0.15, restarts: false },
      { share: 1, restarts: true }
    ]) {
      const usual = await timesToJudge(api, 'auto', input)
      const times = await timesToJudge(api, 'intermittent', input)
      const isAsQuick = times.every((seconds, index) => seconds <= usual[index]! + 2)
      t.ok(isAsQuick, `${JSON.stringify(input)}: ${times.join()} s, against ${usual.join()} s`)
    }
  })

  test(
    `${api}: an intermittent plan watches an online program after its pass`,
    options,
    async (t) => {
      const fleet = await OnlineFleet.create({ seed: 5, api, size: 1 })
      const version = await fleet.release(0.01, 'intermittent')
      const result = () => fleet.hub.pool.reporters(toHex(version.id))[0]?.result
      t.ok(await fleet.pass(10 * MINUTE, () => result()?.finding === 'measured'))
      await fleet.pass(40 * MINUTE)
      fleet.setFailedShare(version, 0.5)
      t.ok(await fleet.pass(10 * MINUTE, () => fleet.running(version) === 0), 'it goes back')
      t.ok(await fleet.pass(HOUR, () => isHalted(fleet, version)))
    }
  )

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

for (const plan of plans) {
  test(
    `${plan}: an outage that begins with the update does not fail the release`,
    options,
    async (t) => {
      const fleet = await OnlineFleet.create({ seed: 3, api: 'subscribe', size: 3 })
      const good = await fleet.release(0.01, plan)
      await fleet.pass(10 * MINUTE, () => fleet.reached(good) > 0)
      fleet.outage = 0.5
      await fleet.pass(10 * MINUTE)
      t.is(fleet.running(good), 0, 'the program has gone back to test the old version')
      fleet.outage = 0
      t.ok(await fleet.pass(3 * HOUR, () => fleet.running(good) === 3))
      t.is(fleet.failedTries(good), 0)
    }
  )
}

for (const runMs of [30 * SECOND, 45 * SECOND, 100 * SECOND]) {
  test(
    `more errors in runs of ${runMs / SECOND} s block and then fail a release`,
    options,
    async (t) => {
      const fleet = await OnlineFleet.create({ seed: 7, api: 'updater', size: 1 })
      const quit = async (): Promise<void> => {
        fleet.programs[0]!.quit()
        await fleet.pass(HOUR)
      }
      await quit()
      const bad = await fleet.release(0.5, 'intermittent')
      const results: (string | undefined)[] = []
      while (results.length < 12 && results.at(-1) !== 'failed') {
        await fleet.restart()
        await fleet.pass(runMs)
        await quit()
        if (fleet.reached(bad) > 0)
          results.push(fleet.hub.pool.reporters(toHex(bad.id))[0]?.result.kind)
      }
      t.alike([...new Set(results)], ['doubt', 'failed'], results.join())
      t.is(fleet.running(bad), 0)
    }
  )
}

test('an outage after the watch does not fail an intermittent release', options, async (t) => {
  const fleet = await OnlineFleet.create({ seed: 6, api: 'updater', size: 1 })
  const good = await fleet.release(0.01, 'intermittent')
  await fleet.pass(80 * MINUTE)
  fleet.outage = 0.5
  await fleet.pass(45 * MINUTE)
  await fleet.restart()
  await fleet.pass(2 * MINUTE)
  t.alike([fleet.running(good), fleet.failedTries(good)], [1, 0])
})

test('a program keeps a worse release that has converted its data', options, async (t) => {
  const fleet = await OnlineFleet.create({ seed: 4, api: 'subscribe', size: 3 })
  const ext = dataFormatExtension({ class: 'external', schema: 2, oneWay: true } as StateRules)
  const bad = await fleet.release(0.5, 'auto', { ext })
  t.ok(await fleet.pass(HOUR, () => fleet.failedTries(bad) > 0), 'it reports the failure')
  await fleet.pass(20 * MINUTE)
  t.alike([fleet.reached(bad), fleet.running(bad)], [1, 1])
})
