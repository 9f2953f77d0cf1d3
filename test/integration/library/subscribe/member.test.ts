// A subscriber with an invite takes part in rollouts and reports its results like a node.
import test from 'brittle'
import { fromZ32 } from '../../../../lib/core/trust/z32.ts'
import { afterFailed, afterRunning } from '../../../../lib/library/subscribe/subscription-node.ts'
import type { SubscriptionState } from '../../../../lib/library/subscribe/state-file.ts'
import { emptyMemory } from '../../../../lib/core/rollout/state/memory.ts'
import { noEras } from '../../../../lib/core/rollout/eras/state-machine.ts'
import {
  subscribeTo,
  nextEvent,
  socketTimeout
} from '../../../support/library/subscription-helpers.ts'
import { immediatePolicy, LoopbackPublisher } from '../../../support/library/loopback-publisher.ts'
import { codeOf } from '../../../support/error-code.ts'

test("a member's failure report reaches the fleet", socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const first = await publisher.release(1, { 'index.html': 'one' }, { policy: immediatePolicy })
  const subscription = subscribeTo(t, publisher, {
    running: first.name,
    invite: publisher.invite()
  })
  const events = subscription[Symbol.asyncIterator]()
  await subscription.ready()
  const second = await publisher.release(2, { 'index.html': 'two' }, { policy: immediatePolicy })
  const turn = await nextEvent(events, 'turn')
  t.is(turn.release.id, second.name)
  await publisher.waitForReport(second.id, () => true)
  t.pass('it enrolled before it switched')

  await subscription.fetch(second.name, publisher.folder('two'))
  const progress = await nextEvent(events, 'progress')
  t.is(progress.release.id, second.name)
  t.ok(progress.bytes > 0 && progress.bytes <= progress.bytesNeeded)
  subscription.running(second.name)
  subscription.failed(second.name, 'crash')
  await publisher.waitForReport(second.id, ({ kind }) => kind === 'retrying')
  t.pass('when one node decides, the first failure is reported as a retry')
  subscription.failed(second.name, 'crash')
  await publisher.waitForReport(second.id, ({ kind }) => kind === 'failed')
  t.pass('the second one counts')
})

test('a malformed invite or out-of-range slot is rejected', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const invite = publisher.invite(2)
  const ready = (text: string, slot = 0) =>
    codeOf(
      subscribeTo(t, publisher, { folder: publisher.folder(`${slot}`), invite: text, slot }).ready()
    )
  t.is(await ready('not an invite'), 'NOT_CANONICAL')
  t.is(await ready(invite.slice(0, -8)), 'NOT_CANONICAL')
  t.is(await ready(invite, 2), 'USAGE')
  t.is(await ready(invite, 1), null)
})

const emptyState: SubscriptionState = {
  running: null,
  previous: null,
  trial: null,
  failed: [],
  quarantine: [],
  params: {},
  eras: noEras,
  rollout: emptyMemory,
  kept: []
}
const [oldId, newId] = ['y'.repeat(52), `b${'y'.repeat(51)}`]
const at = { nowMs: 5_000, resume: 0 }

test('an upgrade starts a trial; a first install or rollback does not', (t) => {
  t.is(fromZ32(newId).byteLength, 32)
  const first = { ...emptyState, ...afterRunning(emptyState, oldId, at) }
  t.alike([first.running, first.trial], [oldId, null], 'there was nothing to compare with')
  const second = { ...first, ...afterRunning(first, newId, at) }
  t.is(second.trial?.state, 'running')
  t.is(second.trial?.startedMs, at.nowMs)
  const rolledBack = { ...second, ...afterRunning(second, oldId, at) }
  t.alike([rolledBack.running, rolledBack.trial], [oldId, null])
})

test('a failed release is rolled back and recorded with its attempt count', (t) => {
  const first = { ...emptyState, ...afterRunning(emptyState, oldId, at) }
  const second = { ...first, ...afterRunning(first, newId, at) }
  const failure = { release: newId, cause: 'crash' } as const
  const failed = { ...second, ...afterFailed(second, failure, at) }
  t.alike([failed.running, failed.failed], [oldId, [newId]])
  t.alike(
    [failed.trial?.state, failed.trial?.cause, failed.trial?.tries],
    ['failed', 'crash-loop', 1]
  )
  const again = { ...failed, ...afterRunning(failed, newId, at) }
  t.is(again.trial?.tries, 1, 'a retry keeps the count')
  const twice = { ...again, ...afterFailed(again, { ...failure, cause: 'health' }, at) }
  t.alike([twice.trial?.tries, twice.failed], [2, [newId]])
})
