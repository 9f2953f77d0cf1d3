/** The library switches versions only on a ground, which it finds from what it knows. */
import test from 'brittle'
import { noop } from '../../../lib/core/base/noop.ts'
import { HOUR } from '../../../lib/core/base/units.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { afterFailure, emptyState } from '../../../lib/library/updater/state.ts'
import { codeOf } from '../../support/error-code.ts'
import type { Hub, Version } from '../../support/histories/updaters/hub.ts'
import { onePlan, SimulatedSubscriber } from '../../support/library/simulated-subscriber.ts'

const folder = '/simulated/site'
const changes: Record<string, [(hub: Hub, version: Version) => unknown, string | null]> = {
  nothing: [noop, null],
  'a queued release': [(hub) => hub.release('good', onePlan), null],
  'a pause': [(hub, version) => hub.pause(version), 'HELD'],
  'an abort': [(hub, version) => hub.abort(version), 'HALTED'],
  'a replacement': [(hub, { id }) => hub.release('good', onePlan, { supersedes: id }), 'HELD']
}

async function atTurn(): Promise<[SimulatedSubscriber, Version]> {
  const program = await SimulatedSubscriber.create()
  const version = await program.hub.release('good', onePlan)
  await program.pass(HOUR, () => program.turns(version) > 0)
  return [program, version]
}

test('a fetch that follows its turn asks again before it replaces the folder', async (t) => {
  for (const [name, [change, code]] of Object.entries(changes)) {
    const [program, version] = await atTurn()
    const { hub, subscription, disk } = program
    await subscription.fetch(toZ32(hub.versions[0]!.id), folder)
    hub.duringDownload = () => change(hub, version)
    t.is(await codeOf(subscription.fetch(toZ32(version.id), folder)), code, name)
    const text = Buffer.from((await disk.read(`${folder}/main.mjs`))!).toString()
    t.is(text, code === null ? '1.0.2' : '1.0.1')
  }
})

test('a turn that was lost in a download comes again', async (t) => {
  const [program, version] = await atTurn()
  const { hub, subscription } = program
  const fetch = () => codeOf(subscription.fetch(toZ32(version.id), folder))
  await hub.pause(version)
  t.alike([await fetch(), await fetch()], ['HELD', 'HELD'], 'repeating the call does not help')
  await hub.resume(version)
  await program.pass(HOUR, () => program.turns(version) > 1)
  t.alike([program.turns(version), await fetch()], [2, null])
})

test('any other fetch needs no ground', async (t) => {
  const [{ hub, subscription }, version] = await atTurn()
  const queued = await hub.release('good', onePlan)
  const fetch = ({ id }: Version) => codeOf(subscription.fetch(toZ32(id), folder))
  t.is(await fetch(queued), null, 'before its turn')
  t.is(await fetch(version), null)
  await hub.pause(version)
  t.is(await fetch(version), null, 'a second copy')
})

/** The version that is current after a failure. */
function after(isReturnBarred: boolean, isRegression: boolean): string | undefined {
  const current = { id: 'new', label: '2', confirmedMs: 1, isReturnBarred }
  const state = { ...emptyState(''), current, previous: { id: 'old', label: '', confirmedMs: 1 } }
  const failure = { id: '', release: 'new', cause: 'health', isRegression } as const
  return afterFailure(state, failure, false).current?.id
}

test('a failed version goes back offline, even to a version that is barred', (t) => {
  t.alike([after(false, false), after(true, false)], ['old', 'old'])
  t.alike(
    [after(false, true), after(true, true)],
    ['old', 'new'],
    'one that is only worse does not'
  )
})
