/** What a user decides: skipping a version and pausing, and the notes of versions passed over. */
import test from 'brittle'
import { toHex } from '../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../lib/core/base/units.ts'
import { asHotfix, withoutStages } from '../../../lib/core/rollout/plan/immediate-plan.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import type { AppUpdater } from '../../../lib/library/updater/updater.ts'
import { Hub } from '../../support/histories/updaters/hub.ts'
import { Installation } from '../../support/histories/updaters/installation.ts'
import { OnlineFleet } from '../../support/histories/updaters/online-fleet.ts'

const plan = compilePlan('auto', { nodes: 1, isIntermittent: true })

async function install(): Promise<[Hub, Installation]> {
  const hub = new Hub(true)
  await hub.boot()
  await hub.release('good', plan)
  const installation = new Installation(hub, 1, 0, false)
  await installation.run()
  return [hub, installation]
}

async function runTwice(installation: Installation): Promise<string | undefined> {
  await installation.run()
  await installation.run()
  return installation.runs?.label
}

test('a skipped version is no failure, and comes back on request or with a floor', async (t) => {
  for (const cause of ['unskip', 'floor', 'next release']) {
    const [hub, installation] = await install()
    const version = await hub.release('good', plan)
    await installation.run({ choice: 'skip' })
    t.is(await runTwice(installation), '1.0.1')
    t.is(installation.result?.status, 'up-to-date')
    t.absent(hub.pool.reporters(toHex(version.id)).some(({ result }) => result.kind === 'failed'))
    if (cause === 'unskip') await installation.run({ choice: 'unskip' })
    if (cause === 'next release') await hub.release('good', plan, { supersedes: version.id })
    if (cause === 'floor') {
      const fields = { floor: { tag: 'release', id: version.id } } as const
      await hub.release('good', plan, { ...fields, requires: { node: '>=99' } })
      await hub.widen(version, 'all')
    }
    t.is(await runTwice(installation), cause === 'next release' ? '1.0.3' : '1.0.2', cause)
  }
})

test('a required update cannot be skipped', async (t) => {
  for (const [policy, fields] of [
    [asHotfix(plan), {}],
    [plan, { floor: { tag: 'self' } }]
  ] as const) {
    const [hub, installation] = await install()
    await hub.release('good', policy, fields)
    await installation.run({ choice: 'skip' })
    t.is(installation.skipped.size, 0)
    t.is(await runTwice(installation), '1.0.2')
  }
})

test('an update has the notes of the versions that it passes over', async (t) => {
  const [hub, installation] = await install()
  const publish = async (notes: string, more = {}) =>
    await hub.release('good', withoutStages(plan), {
      notes,
      supersedes: hub.versions.at(-1)!.id,
      ...more
    })
  const second = await publish('two')
  await publish('rolled back')
  await publish('back to two', { copyOf: second })
  await hub.abort(await publish('aborted, and then fixed'))
  await publish('')
  await publish('seven')
  const passedOver = [
    { label: '1.0.5', notes: 'aborted, and then fixed' },
    { label: '1.0.4', notes: 'back to two' },
    { label: '1.0.2', notes: 'two' }
  ]
  await installation.run()
  t.alike(installation.result, { ...installation.result, passedOver })
  await installation.run()
  t.alike([installation.current?.notes, installation.current?.passedOver], ['seven', passedOver])
})

test('a rollout does not wait for a tester who has paused or skipped', async (t) => {
  for (const choice of ['pause', 'skip'] as const) {
    const fleet = await OnlineFleet.create({ seed: 1, api: 'updater', size: 3 })
    const updaters = new Map<number, AppUpdater>()
    fleet.programs.forEach((program, index) => {
      program.onUpdate = (updater) => void updaters.set(index, updater)
    })
    const first = await fleet.release(0.01, 'urgent')
    await fleet.pass(2 * HOUR, () => fleet.running(first) === 3)
    await fleet.pass(10 * MINUTE)
    const own = updaters.get(0)!
    if (choice === 'pause') void own.pause()
    await fleet.pass(MINUTE)
    const version = await fleet.release(0.01, 'urgent')
    if (choice === 'skip') void own.skip(toZ32(version.id))
    await fleet.pass(20 * MINUTE, () => fleet.running(version) === 2)
    await fleet.pass(10 * MINUTE)
    t.alike([fleet.running(version), fleet.failedTries(version)], [2, 0], choice)
    void (choice === 'pause' ? own.resume() : own.unskip())
    t.ok(await fleet.pass(HOUR, () => fleet.running(version) === 3), 'and it follows later')
  }
})
