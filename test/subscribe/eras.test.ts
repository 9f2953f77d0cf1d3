// Tests era and vote events in a subscription.
import test from 'brittle'
import { makeEra, signEra } from '../tools/people.ts'
import { testPolicy } from '../tools/policy.ts'
import { codeOf, follow, next, patient } from './follower.ts'
import { atOnce, World } from './world.ts'

test('an era is announced, dated, and activated by its counter', patient, async (t) => {
  const world = await World.found(t)
  const { id } = world.network
  const subscription = follow(t, world, { eras: ['mesh-2'] })
  const events = subscription[Symbol.asyncIterator]()
  const era = { name: 'mesh-2', supported: true }
  await world.take(signEra(id, makeEra(id, { name: 'mesh-2', seq: 1, action: 'announce' })))
  t.alike((await next(events, 'era')).era, { ...era, phase: 'announced', date: null })

  const date = { action: 'date', source: 'counter', counter: 'height', at: 10 } as const
  await world.take(signEra(id, makeEra(id, { name: 'mesh-2', seq: 2, ...date, onShort: 'force' })))
  t.alike((await next(events, 'era')).era, { ...era, phase: 'dated', date: 'height:10' })
  subscription.count('height', 9)
  subscription.count('height', 10)
  t.is((await next(events, 'era')).era.phase, 'active')
  t.alike(
    subscription.eras().map(({ phase }) => phase),
    ['active']
  )
})

test('vote tallies are emitted, and ineligible votes are rejected', patient, async (t) => {
  const world = await World.found(t)
  const policy = testPolicy({ ...atOnce, others: { ...atOnce.others, votesNeedPpm: 500_000 } })
  const { name } = await world.release(1, { 'index.html': 'one' }, { policy })
  const plain = await world.release(2, { 'index.html': 'two' }, { policy: atOnce })
  const subscription = follow(t, world)
  const votes = await next(subscription[Symbol.asyncIterator](), 'votes')
  t.alike([votes.release.id, votes.yes, votes.no], [name, 0, 0])
  // The second release may arrive later.
  while (subscription.releases().length < 2) await subscription.once('release')
  t.is(await codeOf(subscription.vote(plain.name, 'yes')), 'NOTHING_TO_DO')
  t.is(await codeOf(subscription.vote(name, 'yes')), 'NOT_ELIGIBLE')
})
