import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { check, openUpdater } from '../../../../lib/library/updater/open.ts'
import type { Updater } from '../../../../lib/library/updater/types.ts'
import { writeTree } from '../../../support/core/artifact/trees.ts'
import { LoopbackPublisher } from '../../../support/library/loopback-publisher.ts'
import { socketTimeout } from '../../../support/library/subscription-helpers.ts'
import {
  appOptions,
  longBakePolicy,
  publishVersion,
  runApp,
  startApp
} from '../../../support/library/updater-helpers.ts'
import { codeOf } from '../../../support/error-code.ts'

async function nextUpdate(updater: Updater): Promise<[string, boolean]> {
  return await new Promise((resolve) => {
    updater.on('update', ({ version, rollback }) => resolve([version.label, rollback]))
  })
}

test('an unconfirmed update is rolled back and reported once', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const options = { ...appOptions(publisher), invite: publisher.invite() }
  const first = await publishVersion(publisher, 1)
  await runApp(t, options)
  const second = await publishVersion(publisher, 2)
  t.is(await runApp(t, options), '1.0.1', 'a download does not affect the running instance')

  const trial = await startApp(t, options)
  t.is(readFileSync(new URL(trial.url('site/index.html')), 'utf8'), 'version 2')
  const other = await startApp(t, options)
  t.is(other.current.label, '1.0.2', 'a second instance does not end a live trial')
  await trial.close()
  const restarted = await startApp(t, options)
  await restarted.confirm()
  t.is(readFileSync(join(options.folder, 'current/site/index.html'), 'utf8'), 'version 1')
  t.ok(existsSync(other.current.path), 'a version in use is kept')
  await other.confirm()
  await other.close()
  t.is(await runApp(t, options), '1.0.1', 'a late confirmation changes nothing')
  await restarted.check()
  await publisher.waitForReport(second.id, ({ failures }) => failures === 1)

  const retry = await startApp(t, options)
  t.is(retry.current.label, '1.0.2', 'the plan grants one retry')
  await retry.close()
  t.is(await runApp(t, options), '1.0.1')
  await publisher.waitForReport(
    second.id,
    ({ kind, failures }) => kind === 'failed' && failures === 2
  )
  t.alike(readdirSync(join(options.folder, 'versions')), [first.name])
})

test('background instances share updates, take over and roll back', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const options = { ...appOptions(publisher), background: true }
  await publishVersion(publisher, 1)
  const online = await startApp(t, options)
  const other = await startApp(t, options)
  await online.confirm()
  const second = await publishVersion(publisher, 2)
  t.alike(await nextUpdate(other), ['1.0.2', false])
  t.is((await check(options)).status, 'available', 'check reads the shared result')
  t.ok(await other.apply())
  t.absent(await other.apply(), 'nothing more to apply')
  await other.confirm()
  await online.close()
  await publisher.abort(second.id)
  t.alike(await nextUpdate(other), ['1.0.1', true])
})

test(
  'a bundled version outlasts invalid, aborted and failed releases',
  socketTimeout,
  async (t) => {
    const publisher = await LoopbackPublisher.create(t)
    const bundled = await writeTree(publisher.folder('bundled'), { 'main.js': '' })
    const options = { ...appOptions(publisher), bundled, version: '1.0.1' }
    const app = await startApp(t, { ...options, validate: ({ label }) => label !== '1.0.2' })
    t.alike(app.current, { id: null, label: '1.0.1', path: bundled })
    const errors: string[] = []
    app.on('error', ({ error }) => errors.push(error.message))
    await publishVersion(publisher, 1)
    const second = await publishVersion(publisher, 2)
    t.is((await app.update()).status, 'up-to-date')
    t.alike(errors, ['release "1.0.2" failed validation: validate returned false'])

    const third = await publishVersion(publisher, 3, second)
    await app.update()
    t.is(app.next?.label, '1.0.3')
    await publisher.abort(third.id)
    await app.check()
    t.is(app.next, null, 'an aborted release is unstaged')

    await publishVersion(publisher, 4)
    await app.update()
    await app.apply()
    await app.fail()
    t.alike([app.current.label, app.next?.path], ['1.0.4', bundled])
  }
)

test(
  'a broken first release, damaged state and lost folders are repaired',
  socketTimeout,
  async (t) => {
    const publisher = await LoopbackPublisher.create(t)
    const options = appOptions(publisher)
    await publishVersion(publisher, 1)
    await (await startApp(t, options)).close()
    const again = await startApp(t, options)
    t.is(again.current.label, '1.0.1', 'there is nothing to roll back to')
    await again.close()
    await publishVersion(publisher, 2)
    t.is(await runApp(t, options), '1.0.2', 'the fix is installed before the app starts')

    writeFileSync(join(options.folder, 'state.json'), '{"v":1,"cur')
    const offline = await startApp(t, { ...options, peers: [] })
    t.is(offline.current.label, '1.0.2')
    await offline.close()
    rmSync(join(options.folder, 'versions'), { recursive: true })
    t.ok(existsSync((await startApp(t, options)).current.path))
  }
)

test('invalid options and an offline first start are rejected', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const open = (options: object) => codeOf(openUpdater({ ...appOptions(publisher), ...options }))
  const invalid = [
    { folder: '' },
    { network: 'x' },
    { timeoutMs: '5s' },
    { validate: 'true' },
    { version: '1' },
    { bundled: publisher.folder('missing') }
  ]
  for (const options of invalid) t.is(await open(options), 'USAGE', JSON.stringify(options))
  t.is(await open({ invite: 'not an invite' }), 'NOT_CANONICAL')
  t.is(await open({ peers: [], timeoutMs: 200 }), 'NO_PEERS')
  await publishVersion(publisher, 1)
  await startApp(t, appOptions(publisher))
  t.is(await open({ network: 'y'.repeat(52) }), 'WRONG_NETWORK')
})

test('neither an installer nor a download goes back a version', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const bundled = await writeTree(publisher.folder('bundled'), { 'main.js': '' })
  const options = appOptions(publisher)
  const shipping = (version: string) => ({ ...options, bundled, version })
  await publishVersion(publisher, 1)
  await runApp(t, options)
  t.is(await runApp(t, shipping('1.0.0')), '1.0.1', 'an older installer')
  t.is(await runApp(t, shipping('1.0.3')), '1.0.3', 'a newer one, which is not published yet')
  const events: string[] = []
  await (await startApp(t, { ...shipping('1.0.2'), log: (event) => events.push(event) })).close()
  t.alike(events, ['updater.error'], 'an installer that overwrites a newer one is reported')
  const second = await publishVersion(publisher, 2)
  await runApp(t, shipping('1.0.3'))
  t.is(await runApp(t, shipping('1.0.3')), '1.0.3', 'a release between the two is passed over')

  const fields = { policy: longBakePolicy, supersedes: second.id, notes: 'Search is faster.' }
  const fourth = await publisher.release(4, { 'main.js': '4' }, fields)
  const app = await startApp(t, shipping('1.0.3'))
  await app.confirm()
  await app.update()
  t.is(app.next?.notes, 'Search is faster.')
  await app.apply()
  t.is(app.current.notes, 'Search is faster.')
  await app.confirm()
  await app.close()

  const unordered = { policy: longBakePolicy, supersedes: fourth.id, label: 'aardvark' }
  const fifth = await publisher.release(5, { 'main.js': '5' }, unordered)
  await runApp(t, shipping('aardvark'))
  t.is(await runApp(t, shipping('aardvark')), 'aardvark', 'the order of releases counts too')
  await publisher.abort(fifth.id)
  await runApp(t, shipping('aardvark'))
  t.not(await runApp(t, shipping('aardvark')), 'aardvark', 'an aborted installer is replaced')
})

test('an app that never gets online still hears of an abort', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const options = appOptions(publisher)
  await publishVersion(publisher, 1)
  await runApp(t, options)
  const second = await publishVersion(publisher, 2)
  await runApp(t, options)
  await runApp(t, options)
  await publisher.abort(second.id)
  const labels: string[] = []
  for (let i = 0; i < 4; i++) {
    const app = await startApp(t, options)
    labels.push(app.current.label)
    await app.close()
  }
  t.alike(labels, ['1.0.2', '1.0.2', '1.0.2', '1.0.1'])
})
