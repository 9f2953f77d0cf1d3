// A program that embeds the library and has an invite takes its turn like a node, and the fleet
// hears how it fares.
import test from 'brittle'
import { fromName } from '../../lib/trust/names.ts'
import { afterFailed, afterRunning } from '../../lib/subscribe/trial.ts'
import type { Remembered } from '../../lib/subscribe/memory.ts'
import { emptyMemory } from '../../lib/rollout/decide/memory.ts'
import { noEras } from '../../lib/rollout/eras/step.ts'
import { codeOf, follow, next, patient } from './follower.ts'
import { atOnce, World } from './world.ts'

test('what a member says of a release that fails reaches the fleet', patient, async (t) => {
  const world = await World.found(t)
  const first = await world.release(1, { 'index.html': 'one' }, { policy: atOnce })
  const subscription = follow(t, world, { running: first.name, invite: world.invite() })
  const events = subscription[Symbol.asyncIterator]()
  await subscription.ready()
  const second = await world.release(2, { 'index.html': 'two' }, { policy: atOnce })
  const turn = await next(events, 'turn')
  t.is(turn.release.id, second.name)
  await world.reported(second.id, () => true)
  t.pass('it enrolled before it switched')

  await subscription.fetch(second.name, world.folder('two'))
  const progress = await next(events, 'progress')
  t.is(progress.release.id, second.name)
  t.ok(progress.bytes > 0 && progress.bytes <= progress.bytesNeeded)
  subscription.running(second.name)
  subscription.failed(second.name, 'crash')
  await world.reported(second.id, ({ result, tries }) => result === 'ok' && tries === 1)
  t.pass('where one node decides, a first failure is told as a try that is repeated')
  subscription.failed(second.name, 'crash')
  await world.reported(second.id, ({ result }) => result === 'fail')
  t.pass('the second one counts')
})

test('an invite that is cut or full is refused before anything is joined', patient, async (t) => {
  const world = await World.found(t)
  const invite = world.invite(2)
  const ready = (text: string, slot = 0) =>
    codeOf(follow(t, world, { folder: world.folder(`${slot}`), invite: text, slot }).ready())
  t.is(await ready('not an invite'), 'NOT_CANONICAL')
  t.is(await ready(invite.slice(0, -8)), 'NOT_CANONICAL')
  t.is(await ready(invite, 2), 'USAGE')
  t.is(await ready(invite, 1), 'none')
})

const nothing: Remembered = {
  running: null,
  previous: null,
  trial: null,
  failed: [],
  params: {},
  eras: noEras,
  rollout: emptyMemory,
  kept: []
}
const [one, two] = ['y'.repeat(52), `b${'y'.repeat(51)}`]
const at = { nowMs: 5_000, resume: 0 }

test('a switch is a trial, a first install and a way back are none', (t) => {
  t.is(fromName(two).byteLength, 32)
  const first = { ...nothing, ...afterRunning(nothing, one, at) }
  t.alike([first.running, first.trial], [one, null], 'there was nothing to compare with')
  const second = { ...first, ...afterRunning(first, two, at) }
  t.is(second.trial?.state, 'running')
  t.is(second.trial?.startedMs, at.nowMs)
  const back = { ...second, ...afterRunning(second, one, at) }
  t.alike([back.running, back.trial], [one, null])
})

test('a release that failed is left, remembered, and its tries are counted', (t) => {
  const first = { ...nothing, ...afterRunning(nothing, one, at) }
  const second = { ...first, ...afterRunning(first, two, at) }
  const said = { release: two, cause: 'crash' } as const
  const failed = { ...second, ...afterFailed(second, said, at) }
  t.alike([failed.running, failed.failed], [one, [two]])
  t.alike(
    [failed.trial?.state, failed.trial?.cause, failed.trial?.tries],
    ['failed', 'crash-loop', 1]
  )
  const again = { ...failed, ...afterRunning(failed, two, at) }
  t.is(again.trial?.tries, 1, 'a second try knows of the first')
  const twice = { ...again, ...afterFailed(again, { ...said, cause: 'health' }, at) }
  t.alike([twice.trial?.tries, twice.failed], [2, [two]])
})
