// Tests era and vote events in a subscription.
import test from 'brittle'
import { makeEra, signEra } from '../../../support/core/statements.ts'
import { testPolicy } from '../../../support/core/policy.ts'
import {
  subscribeTo,
  nextEvent,
  socketTimeout
} from '../../../support/library/subscription-helpers.ts'
import { immediatePolicy, LoopbackPublisher } from '../../../support/library/loopback-publisher.ts'
import { codeOf } from '../../../support/error-code.ts'

test('an era is announced, dated, and activated by its counter', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const { id } = publisher.network
  const subscription = subscribeTo(t, publisher, { eras: ['mesh-2'] })
  const events = subscription[Symbol.asyncIterator]()
  const era = { name: 'mesh-2', supported: true }
  await publisher.admit(signEra(id, makeEra(id, { name: 'mesh-2', seq: 1, action: 'announce' })))
  t.alike((await nextEvent(events, 'era')).era, { ...era, phase: 'announced', date: null })

  const date = { action: 'date', source: 'counter', counter: 'height', at: 10 } as const
  await publisher.admit(
    signEra(id, makeEra(id, { name: 'mesh-2', seq: 2, ...date, onShort: 'force' }))
  )
  t.alike((await nextEvent(events, 'era')).era, { ...era, phase: 'dated', date: 'height:10' })
  subscription.count('height', 9)
  subscription.count('height', 10)
  t.is((await nextEvent(events, 'era')).era.phase, 'active')
  t.alike(
    subscription.eras().map(({ phase }) => phase),
    ['active']
  )
})

test('vote tallies are emitted, and ineligible votes are rejected', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const policy = testPolicy({
    ...immediatePolicy,
    approvals: { ...immediatePolicy.approvals, votesNeedPpm: 500_000 }
  })
  const { name } = await publisher.release(1, { 'index.html': 'one' }, { policy })
  const plain = await publisher.release(2, { 'index.html': 'two' }, { policy: immediatePolicy })
  const subscription = subscribeTo(t, publisher)
  const votes = await nextEvent(subscription[Symbol.asyncIterator](), 'votes')
  t.alike([votes.release.id, votes.yes, votes.no], [name, 0, 0])
  // The second release may arrive later.
  while (subscription.releases().length < 2) await subscription.once('release')
  t.is(await codeOf(subscription.vote(plain.name, 'yes')), 'NOTHING_TO_DO')
  t.is(await codeOf(subscription.vote(name, 'yes')), 'NOT_ELIGIBLE')
})
