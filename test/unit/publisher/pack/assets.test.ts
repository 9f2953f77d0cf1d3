// The `assets` section: its validation, its suggestion, and the warnings before signing.
import test from 'brittle'
import type { Manifest } from '../../../../lib/core/artifact/manifest.ts'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { assetWarnings, withAssetPrefetch } from '../../../../lib/publisher/pack/asset-rollout.ts'
import { compareManifests } from '../../../../lib/core/artifact/diff.ts'
import { reviewPlan } from '../../../../lib/publisher/review/plan-review.ts'
import { suggestOtaJson } from '../../../../lib/publisher/suggest/suggest-ota-json.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { disk, writeTree } from '../../../support/core/artifact/trees.ts'

const listen = [{ name: 'http', default: '127.0.0.1:80' }]
const base = { ota: 1, name: 'a', start: ['a'], state: { class: 'none' }, listen }
const otaOf = (fields: object) => decodeOtaJson(fromText(JSON.stringify({ ...base, ...fields })))
const hold = { handover: { proxy: 'hold' } }
const assets = { '/assets': 'dist/assets' }
const treeOf = (...paths: string[]): Manifest => ({
  entries: paths.map((path) => ({ tag: 'file', path, exec: false, size: 1, hash: fromText(path) }))
})

test('assets are folders inside the release', async (t) => {
  const ota = otaOf({ assets: { 'http:/a/b/': './c/', '/': 'd' } })
  t.alike(ota.assets, [
    { listen: 'http', url: '/a/b', folder: 'c' },
    { listen: 'http', url: '', folder: 'd' }
  ])
  for (const folder of ['', '.', './', '..', 'a/../..', '/etc', 'a//b', 'a/*', 'a\\b'])
    await t.exception(() => otaOf({ assets: { '/a': folder } }), /not a folder inside/)
  for (const url of ['', 'a', 'http:', '/a/../b', '/a?b', 'https://a.test/b'])
    await t.exception(() => otaOf({ assets: { [url]: 'a' } }), /not a URL path/)
  await t.exception(() => otaOf({ assets: ['a'] }), /expected an object/)
  await t.exception(() => otaOf({ assets: { 'b:/a': 'a' } }), /no listen entry "b"/)
  await t.exception(() => otaOf({ image: {}, assets }), /not a folder of the image/)
})

test('the usual front-end builds are suggested with the hold proxy', async (t) => {
  const node = { 'server.js': 'app.listen(process.env.PORT)' }
  const django = {
    'manage.py': "# django\nsetdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
    'shop/settings.py': "STATIC_URL = 'static/'\nSTATIC_ROOT = BASE_DIR / 'staticfiles'\n"
  }
  const next = { 'package.json': '{ "scripts": { "start": "next start" } }' }
  const cases = [
    [node, 'dist/assets/index-B4x9aQ1c.js', '/assets dist/assets'],
    [node, 'client/build/static/js/main.8a4f1c2d.js', '/static client/build/static'],
    [next, '.next/static/chunks/0cz1d0mv5g_q7.js', '/_next/static .next/static'],
    [next, '.next/static/chunks/app/page-9c1d04e2a7b3f586.js', '/_next/static .next/static'],
    [{ Procfile: 'web: bin/rails s' }, 'public/assets/app-8b441ae0.css', '/assets public/assets'],
    [django, 'staticfiles/admin/css/base.523eb49842a7.css', '/static staticfiles'],
    [django, 'staticfiles/admin/css/base.css', undefined],
    [node, 'dist/assets/mail-template.js', undefined],
    [{ 'server.js': 'app.listen(3000)' }, 'dist/assets/index-B4x9aQ1c.js', undefined]
  ] as const
  for (const [files, path, expected] of cases) {
    const { text } = await suggestOtaJson(
      disk,
      await writeTree(await t.tmp(), { ...files, [path]: '' })
    )
    const ota = decodeOtaJson(fromText(text))
    t.is(ota.assets?.map(({ url, folder }) => `${url} ${folder}`).join(), expected, path)
    if (expected !== undefined) t.is(ota.handover.proxy, 'hold')
  }
})

const warn = (fields: object, folder = 'dist/assets'): string => {
  const [old, now] = [treeOf(`${folder}/a-4f9a1c27.js`), treeOf(`${folder}/a-B_x-aQzc.js`)]
  return assetWarnings(otaOf(fields), now, compareManifests(old, now)).join()
}

test('the review warns where renamed assets will not be served', (t) => {
  t.is(warn({ ...hold, assets }), '')
  t.is(warn({ ...hold, image: {}, assets: { '/a': '/app/public' } }, 'rootfs/app/public'), '')
  t.ok(/no effect unless handover.proxy is "hold"/.test(warn({ assets })))
  t.ok(/dist\/assets, which has no files/.test(warn({ ...hold, assets }, 'build')))
  t.ok(/assets in dist\/assets have new names.*in ota.json$/.test(warn(hold)))
  t.ok(/have new names.*"hold"$/.test(warn({})))
  t.is(warn({ assets: {} }), '', 'an empty section turns the warning off')
  t.is(warn({ listen: [] }), '')
  t.is(warn({}, 'node_modules/a/assets') + warn({}, 'dist/chunks'), '')
})

test('every node of a staged plan downloads assets at once, unless the plan says when', (t) => {
  const ota = otaOf({ ...hold, assets })
  const auto = compilePlan('auto', { nodes: 200 })
  const policy = withAssetPrefetch(auto, [ota])
  t.is(policy.plan.prefetchMs, 0)
  t.alike(reviewPlan(policy, ota), { preset: 'auto', custom: [] })
  t.ok(withAssetPrefetch(auto, [otaOf(hold)]).plan.prefetchMs > 0)
  const own = { ...auto, plan: { ...auto.plan, prefetchMs: 7_000 } }
  t.is(withAssetPrefetch(own, [ota]), own)
})
