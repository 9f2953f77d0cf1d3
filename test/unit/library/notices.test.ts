/** What the updater tells a program about a required update, and about one that it cannot run. */
import test from 'brittle'
import { HOUR, MINUTE } from '../../../lib/core/base/units.ts'
import { asHotfix, withoutStages } from '../../../lib/core/rollout/plan/immediate-plan.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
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

const updates: readonly (readonly [string | undefined, (hub: Hub) => Promise<unknown>])[] = [
  [undefined, (hub) => hub.release('good', plan)],
  [undefined, async (hub) => hub.widen(await hub.release('good', plan), 'all')],
  ['floor', (hub) => hub.release('good', plan, { floor: { tag: 'self' } })],
  ['hotfix', (hub) => hub.release('good', asHotfix(plan))],
  ['rollback', (hub) => hub.release('good', withoutStages(plan))]
]

test('check says why an update is required, until it runs', async (t) => {
  for (const [required, publish] of updates) {
    const [hub, installation] = await install()
    await publish(hub)
    await installation.run()
    t.alike([installation.result?.status, installation.result?.required], ['available', required])
    await installation.run()
    t.alike([installation.runs?.label, installation.notices], ['1.0.2', {}])
    t.alike(Object.keys(installation.result!), ['status', 'release', 'reason'])
  }
})

test('a hotfix that was aborted is not required', async (t) => {
  const [hub, installation] = await install()
  await hub.abort(await hub.release('good', asHotfix(plan)))
  await installation.run()
  t.is(installation.result?.required, undefined)
})

test('a floor is required only while a release that meets it can be installed', async (t) => {
  const floor = { floor: { tag: 'self' } } as const
  const [hub, installation] = await install()
  const required = async (): Promise<unknown> => {
    await installation.run()
    return installation.result?.required
  }
  const hotfix = await hub.release('good', asHotfix(plan))
  const stopped = await hub.release('good', plan, { ...floor, supersedes: hotfix.id })
  await hub.abort(stopped)
  t.is(await required(), undefined, 'nor is a hotfix below that floor')
  const crashing = await hub.release('throws at start', withoutStages(plan), floor)
  t.is(await required(), 'floor')
  for (let runs = 0; runs < 6; runs++) await installation.run()
  t.alike([installation.runs?.label, await required()], ['1.0.1', undefined], 'it has failed here')
  await hub.release('good', plan, { supersedes: crashing.id })
  t.is(await required(), 'floor', 'a later release meets it')
})

test('a release waits for a newer installer, whether or not its statement says so', async (t) => {
  for (const isUnstated of [false, true]) {
    const [hub, installation] = await install()
    const between = await hub.release('good', plan)
    const fields = { requires: { installer: '1.0.2' }, isUnstated, supersedes: between.id }
    const version = await hub.release('good', plan, { ...fields, floor: { tag: 'self' } })
    await installation.run()
    const { status, reason, required, incompatible } = installation.result!
    t.alike(
      [status, reason, required, incompatible?.has, incompatible?.release.label],
      ['not-your-turn', 'the release needs installer 1.0.2', 'floor', '1.0.1', '1.0.3']
    )
    installation.isOnline = false
    await installation.run()
    t.alike(installation.notices, { required, incompatible }, 'a start knows that offline')
    t.absent(
      hub.pool.reporters(Buffer.from(version.id).toString('hex')).some((r) => r.result.failures)
    )

    installation.isOnline = true
    installation.reinstall(between)
    await installation.run()
    t.is(installation.notices.incompatible, undefined)
    await installation.run()
    t.is(installation.runs, version)
  }
})

test('a running program gets events', async (t) => {
  const fleet = await OnlineFleet.create({ seed: 1, api: 'updater', size: 1 })
  const seen: string[] = []
  const program = fleet.programs[0]!
  const listen = (updater: AppUpdater): void => {
    program.onUpdate = () => {}
    updater.onNotice((event) => seen.push(`${event.required} ${event.incompatible?.needs}`))
    updater.on('update', (event) => seen.push(`update ${event.required}`))
  }
  program.onUpdate = listen
  await fleet.release(0.01)
  await fleet.pass(HOUR)
  seen.length = 0
  const small = compilePlan('small', { nodes: 1 })
  const hotfix = await fleet.release(0.01, asHotfix(small))
  await fleet.pass(10 * MINUTE)
  t.alike(seen.splice(0), ['hotfix undefined', 'update hotfix', 'undefined undefined'])
  await fleet.hub.abort(hotfix)
  await fleet.pass(10 * MINUTE)
  t.alike(seen.splice(0), ['rollback undefined', 'update rollback', 'undefined undefined'])
  await fleet.hub.release('good', small, { requires: { installer: '2.0' } })
  await fleet.pass(10 * MINUTE)
  t.alike(seen, ['undefined 2.0'])
})
