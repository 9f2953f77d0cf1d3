import { readdirSync } from 'node:fs'
import test from 'brittle'
import { imageOtaJson } from '../../support/images/synthetic.ts'
import { LoopbackPublisher } from '../../support/subscribe/loopback-publisher.ts'
import { codeOf, socketTimeout, subscribeTo } from '../../support/subscribe/subscription-helpers.ts'

test('fetch refuses a container image and keeps the folder', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const data = await publisher.release(1, {
    'ota.json': '{ "ota": 1, "name": "web" }',
    page: 'one'
  })
  const image = await publisher.release(2, {
    'ota.json': JSON.stringify(imageOtaJson),
    'rootfs/a': ''
  })
  const path = publisher.folder('app/site')
  const subscription = subscribeTo(t, publisher)
  while (subscription.releases().length < 2) await subscription.once('release')
  await subscription.fetch(data.name, path)
  t.is(await codeOf(subscription.fetch(image.name, path)), 'NOT_ELIGIBLE')
  await t.exception(subscription.fetch(image.name, path), /container image/)
  t.alike([readdirSync(path), readdirSync(`${path}/..`)], [['ota.json', 'page'], ['site']])
})
