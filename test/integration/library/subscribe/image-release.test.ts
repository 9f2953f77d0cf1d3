import { readdirSync } from 'node:fs'
import test from 'brittle'
import { imageOtaJson } from '../../../support/host/images/synthetic.ts'
import { immediatePolicy, LoopbackPublisher } from '../../../support/library/loopback-publisher.ts'
import { socketTimeout, subscribeTo } from '../../../support/library/subscription-helpers.ts'
import { appOptions, longBakePolicy, startApp } from '../../../support/library/updater-helpers.ts'
import { codeOf } from '../../../support/error-code.ts'

const site = { 'ota.json': '{ "ota": 1, "name": "web" }', page: 'one' }
const container = { 'ota.json': JSON.stringify(imageOtaJson), 'rootfs/a': '' }

test('fetch refuses a container image and keeps the folder', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const data = await publisher.release(1, site)
  const image = await publisher.release(2, container)
  const path = publisher.folder('app/site')
  const subscription = subscribeTo(t, publisher)
  while (subscription.releases().length < 2) await subscription.once('release')
  await subscription.fetch(data.name, path)
  t.is(await codeOf(subscription.fetch(image.name, path)), 'NOT_ELIGIBLE')
  await t.exception(subscription.fetch(image.name, path), /container image/)
  t.alike([readdirSync(path), readdirSync(`${path}/..`)], [['ota.json', 'page'], ['site']])
})

test('the updater keeps its version, and does not fail the image', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const first = await publisher.release(1, site, { policy: immediatePolicy })
  const options = { ...appOptions(publisher), invite: publisher.invite(), background: true }
  const updater = await startApp(t, options)
  await updater.confirm()
  const failed = new Promise<Error>((resolve) => updater.on('error', ({ error }) => resolve(error)))
  const { id } = await publisher.release(2, container, {
    policy: longBakePolicy,
    supersedes: first.id
  })
  t.ok(/container image/.test((await failed).message))
  t.alike([updater.next, readdirSync(`${options.folder}/current/`)], [null, ['ota.json', 'page']])
  t.absent(publisher.reports(id).some(({ kind }) => kind === 'failed'))
})
