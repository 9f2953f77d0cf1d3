import { existsSync, readdirSync, readFileSync } from 'node:fs'
import test from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import type { SubscribeOptions } from '../../../../lib/library/subscribe/subscribe-types.ts'
import type { TreeSpec } from '../../../support/core/artifact/trees.ts'
import { immediatePolicy, LoopbackPublisher } from '../../../support/library/loopback-publisher.ts'
import { socketTimeout, subscribeTo } from '../../../support/library/subscription-helpers.ts'
import { appOptions, longBakePolicy, startApp } from '../../../support/library/updater-helpers.ts'
import { codeOf } from '../../../support/error-code.ts'

/** `script` is the validation. */
function site(page: string, script: string): TreeSpec {
  const validate = { run: ['node', 'check.cjs'] }
  const ota = { ota: 1, name: 'site', env: { COLOUR: 'brown' }, validate }
  return { 'ota.json': JSON.stringify(ota), page, 'check.cjs': script }
}

test('fetch replaces a folder only with data that passes', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const passesOnce = `if (process.env.COLOUR !== 'brown') process.exit(1)
    require('fs').mkdirSync(${JSON.stringify(publisher.folder('validated'))})`
  const first = await publisher.release(1, site('one', passesOnce))
  const second = await publisher.release(2, site('two', ''))
  const failing = await publisher.release(3, site('three', 'console.log("bad"); process.exit(3)'))
  const writing = await publisher.release(4, site('four', 'require("fs").mkdirSync("cache")'))
  const hanging = await publisher.release(5, site('five', 'setInterval(() => {}, 1000)'))
  const path = publisher.folder('app/site')
  const page = (): string => readFileSync(`${path}/page`, 'utf8')
  const subscription = subscribeTo(t, publisher)
  while (subscription.releases().length < 5) await subscription.once('release')
  const install = async ({ name }: typeof first): Promise<void> => {
    await subscription.fetch(name, path)
    subscription.running(name)
  }

  await install(first)
  await t.exception(install(failing), /exited with code 3\nbad/)
  await t.exception(install(writing), /changed the files/)
  const signal = AbortSignal.timeout(1_000)
  const code = await codeOf(subscription.fetch(hanging.name, path, { signal }))
  t.absent([null, 'HEALTH_FAILED'].includes(code), 'an interruption is not a failure')
  t.alike([page(), readdirSync(`${path}/..`)], ['one', ['site']])
  await install(second)
  t.is(page(), 'two')
  await install(first)
  t.is(page(), 'one', 'a rollback is not validated again')

  const folder = publisher.folder('other')
  const trusting = subscribeTo(t, publisher, { folder, runValidation: false })
  while (trusting.releases().length < 5) await trusting.once('release')
  await trusting.fetch(failing.name, path)
  t.is(page(), 'three', 'runValidation: false')
})

test('an activate command is refused unless the program opts out', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const marker = publisher.folder('activated')
  const ota = { ota: 1, name: 'site', activate: { run: ['mkdir', marker] } }
  const { name } = await publisher.release(1, { 'ota.json': JSON.stringify(ota), page: 'one' })
  const path = publisher.folder('app/site')
  const fetch = async (folder: string, options: Partial<SubscribeOptions>) => {
    const subscription = subscribeTo(t, publisher, { folder: publisher.folder(folder), ...options })
    while (subscription.releases().length === 0) await subscription.once('release')
    return await codeOf(subscription.fetch(name, path))
  }
  t.is(await fetch('refusing', { runValidation: false }), 'NOT_ELIGIBLE')
  t.absent(existsSync(path))
  t.is(await fetch('accepting', { ignoreActivate: true }), null)
  t.alike([readFileSync(`${path}/page`, 'utf8'), existsSync(marker)], ['one', false])
})

test('the updater reports data that fails, and keeps the old', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const first = await publisher.release(1, site('one', ''), { policy: immediatePolicy })
  const options = { ...appOptions(publisher), invite: publisher.invite(), background: true }
  const updater = await startApp(t, options)
  await updater.confirm()
  const errors: string[] = []
  updater.on('error', ({ error }) => errors.push(error.message))
  const fields = { policy: longBakePolicy, supersedes: first.id }
  const bad = await publisher.release(2, site('two', 'process.exit(3)'), fields)
  while (!publisher.reports(bad.id).some(({ kind }) => kind === 'failed')) {
    await sleep(50)
  }
  t.is(errors[0], 'release "1.0.2": the validation command exited with code 3')
  t.alike([updater.next, readFileSync(`${options.folder}/current/page`, 'utf8')], [null, 'one'])
})
