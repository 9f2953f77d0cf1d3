import test from 'brittle'
import { immediatePolicy, LoopbackPublisher } from '../../../support/library/loopback-publisher.ts'
import { socketTimeout } from '../../../support/library/subscription-helpers.ts'
import { appOptions, runApp, startApp } from '../../../support/library/updater-helpers.ts'

test(
  'a program that leaves a channel goes back only if it allows that',
  socketTimeout,
  async (t) => {
    const publisher = await LoopbackPublisher.create(t)
    const policy = immediatePolicy
    await publisher.release(1, { page: 'new' }, { policy, channel: 'beta', label: '2.0.0-beta.1' })
    await publisher.release(2, { page: 'old' }, { policy, label: '1.9.0' })
    const options = { ...appOptions(publisher), invite: publisher.invite() }
    t.is(await runApp(t, { ...options, channel: 'beta' }), '2.0.0-beta.1')

    const waiting = await startApp(t, options)
    const { status, reason } = await waiting.update()
    t.is(status, 'not-your-turn')
    t.ok(reason.includes('allowDowngrade'), reason)
    await waiting.close()

    await runApp(t, { ...options, allowDowngrade: true })
    t.is(await runApp(t, options), '1.9.0')
  }
)
