// Fleets of short-lived programs, which are never online together.
import test from 'brittle'
import { withGateExtensions } from '../../../lib/core/rollout/plan/gate-extensions.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import { check } from '../../../lib/library/updater/open.ts'
import { LoopbackPublisher } from '../../support/library/loopback-publisher.ts'
import { socketTimeout, subscribeTo } from '../../support/library/subscription-helpers.ts'
import {
  appOptions,
  publishVersion,
  quickSmallPolicy,
  runApp,
  startApp
} from '../../support/library/updater-helpers.ts'

test('one check is enough to take a turn under the default plan', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const events: string[] = []
  const ask = (name: string, options = {}) =>
    check({
      ...appOptions(publisher, name),
      version: '1.0.1',
      log: (event) => events.push(event),
      ...options
    })
  await publishVersion(publisher, 1)
  t.is((await ask('follower')).status, 'up-to-date')
  t.is((await ask('follower', { peers: [], timeoutMs: 300 })).status, 'offline')
  await publishVersion(publisher, 2, null, compilePlan('small', { nodes: 3 }))
  const { status, reason } = await ask('follower')
  t.is(status, 'not-your-turn')
  t.ok(reason.includes('yet to be tested'), reason)
  t.ok(events.includes('subscribe.no-reporters'))

  const invite = publisher.invite()
  t.is((await ask('canary', { invite, slot: 0 })).status, 'available')
  const second = await ask('second', { invite, slot: 1 })
  t.is(second.status, 'not-your-turn', second.reason)
})

test('a follower gives known members time to enter the census', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  await publishVersion(publisher, 1)
  // Its certificate is known, but it has published no census entry, since it runs no release yet.
  const member = subscribeTo(t, publisher, {
    invite: publisher.invite(),
    folder: publisher.folder('m')
  })
  await member.once('turn')
  await publishVersion(publisher, 2, null, compilePlan('small', { nodes: 3 }))
  const { status, reason } = await check({ ...appOptions(publisher), version: '1.0.1' })
  t.is(status, 'not-your-turn')
  t.absent(reason.includes('yet to be tested'), reason)
})

for (const membership of ['open', 'enrolled'] as const) {
  test(`a rollout reaches every program in an ${membership} network`, socketTimeout, async (t) => {
    const publisher = await LoopbackPublisher.create(t, 'none', membership)
    const invite = membership === 'open' ? {} : { invite: publisher.invite() }
    const apps = [{ ...appOptions(publisher, 'a'), ...invite }, appOptions(publisher, 'b')]
    await publishVersion(publisher, 1)
    await Promise.all(apps.map((app) => runApp(t, app)))
    const second = await publishVersion(publisher, 2, null, quickSmallPolicy(2))
    const labels = ['', '']
    while (labels.some((label) => label !== '1.0.2')) {
      for (const [i, app] of apps.entries()) labels[i] = await runApp(t, app)
    }
    t.ok(publisher.reports(second.id).some(({ kind }) => kind === 'passed'))
  })
}

test('a repeated regression in a metric fails the release', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const options = { ...appOptions(publisher), invite: publisher.invite() }
  const metrics = [{ name: 'errors', kind: 'rate', margin: 100, bad: 'up', denMin: 100 }] as const
  const policy = withGateExtensions(compilePlan('small', { nodes: 1 }), { metrics, stops: [] })
  /** Twenty offline runs, then one that goes online. */
  const useApp = async (): Promise<string> => {
    for (let run = 0; run < 20; run++) {
      const app = await startApp(t, options)
      await app.confirm()
      for (let i = 0; i < 20; i++) app.metric('errors', app.current.label === '1.0.2' ? i % 2 : 0)
      await app.close()
    }
    return await runApp(t, options)
  }
  await publishVersion(publisher, 1)
  await runApp(t, options)
  const second = await publishVersion(publisher, 2, null, policy)
  const labels: string[] = []
  for (let i = 0; i < 5; i++) labels.push(await useApp())
  t.alike(labels, ['1.0.1', '1.0.2', '1.0.1', '1.0.2', '1.0.1'])
  const [report] = publisher.reports(second.id)
  t.alike([report?.kind, report?.failures, report?.dataMask], ['failed', 2, 1])
})
