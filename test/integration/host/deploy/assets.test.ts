/** The assets of other releases: what a node keeps, and what its hold proxy serves. */
import { existsSync, readdirSync, writeFileSync } from 'node:fs'
import { chmod, rename, rm, symlink } from 'node:fs/promises'
import { createServer } from 'node:http'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { noop } from '../../../../lib/core/base/noop.ts'
import { DAY } from '../../../../lib/core/base/units.ts'
import { AssetStore } from '../../../../lib/host/deploy/install/asset-store.ts'
import { assetFolder, Assets } from '../../../../lib/host/launcher/http-proxy/assets.ts'
import { HoldProxy } from '../../../../lib/host/launcher/http-proxy/proxy.ts'
import { hashOf } from '../../../../lib/host/launcher/measure/route-table.ts'
import type { LauncherClient } from '../../../../lib/host/launcher/client.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { disk, writeTree } from '../../../support/core/artifact/trees.ts'
import { listen, RawClient } from '../../../support/host/proxies.ts'
import { a, b, c, TreeHome } from '../../../support/host/tree-home.ts'

const service = {
  listen: ['http', 'admin'].map((name) => ({ name, default: '127.0.0.1:0' })),
  handover: { proxy: 'hold' }
}
const named = { ...service, assets: { '/assets': 'dist/assets' } }
const build = (name: string) => ({
  [`dist/assets/${name}.js`]: `script ${name}`,
  'dist/assets/logo.png': `logo ${name}`
})

/** A store and a proxy in front of an app that answers every path with its page. */
async function openNode(t: TestContext) {
  const trees = await TreeHome.create(t)
  const folder = assetFolder(trees.home.path)
  const proxy = new HoldProxy()
  const state = { nowMs: 0 }
  const request = async () => {
    proxy.assets = new Assets(folder)
    return await Promise.resolve({})
  }
  const openStore = (): AssetStore => {
    const clock = { ...realClock(), wallMs: () => state.nowMs }
    const deps = { clock, disk, log: noop, home: trees.home, trees: trees.files.trees }
    const store = new AssetStore({
      ...deps,
      launcher: () => ({ request }) as unknown as LauncherClient
    })
    t.teardown(async () => await store.close())
    trees.files.onTreesChanged = async () => await store.sync()
    return store
  }
  const app = await listen(
    t,
    createServer((_, response) => response.end('page'))
  )
  const ports = {
    http: await listen(t, proxy.serve('http')),
    admin: await listen(t, proxy.serve('admin'))
  }
  const ask = async (line: string, headers = '', port = ports.http): Promise<string> =>
    await new RawClient(
      t,
      port,
      `${line} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n${headers}\r\n`
    ).all()
  const get = async (...paths: string[]): Promise<string[]> =>
    await Promise.all(paths.map(async (path) => bodyOf(await ask(`GET ${path}`))))
  const run = (release: string): void =>
    proxy.flow({ key: 'a', release, ports: { http: app, admin: app } })
  return { trees, folder, state, ports, store: openStore(), openStore, ask, get, run }
}

const bodyOf = (answer: string): string => answer.slice(answer.indexOf('\r\n\r\n') + 4)

test('the assets of both releases are served before, during and after an upgrade', async (t) => {
  const { trees, get, run, state, store, folder } = await openNode(t)
  const paths = ['/assets/one.js', '/assets/two.js?v=1', '/assets/logo.png', '/assets/none.js']
  await trees.stage(a, build('one'), named)
  await trees.stage(b, build('two'), named)
  run(a)
  t.alike(await get(...paths), ['page', 'script two', 'page', 'page'], 'not upgraded yet')
  run(b)
  t.alike(await get(...paths), ['script one', 'page', 'page', 'page'], 'upgraded')
  run(a)
  await trees.keepOnly(a)
  await trees.stage(c, build('three'), named)
  t.alike(await get('/assets/two.js', '/assets/three.js'), ['script two', 'script three'])
  state.nowMs += DAY
  await store.sync()
  t.alike(await get('/assets/two.js', '/assets/three.js'), ['page', 'script three'])
  t.is(readdirSync(folder).length, 5, 'the index and the files of two releases remain')
})

test('the assets of a withdrawn release are not served, whether it is installed or not', async (t) => {
  const { trees, get, run, store } = await openNode(t)
  const paths = ['/assets/two.js', '/assets/three.js']
  await trees.stage(a, build('one'), named)
  await trees.stage(b, build('two'), named)
  await trees.keepOnly(a)
  await trees.stage(c, build('three'), named)
  run(a)
  await store.withdraw([c])
  t.alike(await get(...paths), ['script two', 'page'])
  await store.withdraw([b])
  t.alike(await get(...paths), ['page', 'script three'])
})

test('the release that introduces assets is covered, and they stay across a restart', async (t) => {
  const { trees, get, run, folder, openStore } = await openNode(t)
  await trees.stage(a, build('one'), service)
  t.absent(existsSync(folder))
  await trees.stage(b, build('two'), named)
  run(a)
  t.alike(await get('/assets/two.js', '/assets/logo.png'), ['script two', 'page'])
  run(b)
  writeFileSync(join(folder, 'index.json'), '{"v":1,"releases":[{"rel')
  await openStore().sync()
  t.alike(await get('/assets/one.js'), ['script one'], 'a damaged index is rebuilt')
  await trees.keepOnly(b)
  await openStore().sync()
  t.alike(await get('/assets/one.js'), ['script one'])
})

test('no request reaches a file outside the named folders', async (t) => {
  const { trees, get, run, ask, ports } = await openNode(t)
  const secrets = ['secret.js', 'dist/secret.js', 'dist/assets-old/secret.js', 'dist/assets/.env']
  await trees.stage(a, {}, named)
  await trees.stage(
    b,
    {
      ...Object.fromEntries(secrets.map((path) => [path, 'secret'])),
      'dist/assets/.vite/manifest.json': 'secret',
      'dist/assets/page.html': 'secret',
      'dist/assets/link.js': { link: '../secret.js' },
      'dist/assets/up': { link: '../assets-old' },
      'dist/assets/é b.js': 'public',
      'panel/admin.js': 'admin'
    },
    { ...named, assets: { ...named.assets, 'admin:/': 'panel' } }
  )
  run(a)
  const parts = ['..', '%2e%2e', '.', '', '..%2f..', '%00', '%', '\\..', 'up', 'dist', '-old']
  const names = ['secret.js', 'link.js', '.env', '.vite/manifest.json', 'page.html', 'index.json']
  const paths = Array.from({ length: 150 }, (_, i) => {
    const middle = Array.from(
      { length: i % 4 },
      (__, k) => parts[hashOf(`${i}/${k}`) % parts.length]
    )
    return ['/assets', ...middle, names[(i >> 2) % names.length]].join('/')
  })
  t.alike(new Set(await get(...paths, '/assets-old/secret.js', '/admin.js')), new Set(['page']))
  t.alike(await get('/assets/%C3%A9%20b.js'), ['public'])
  t.is(bodyOf(await ask('GET /admin.js', '', ports.admin)), 'admin')
})

test('only signed content is served, whatever the app did to its folder', async (t) => {
  const { trees, get, run } = await openNode(t)
  await trees.run(a, build('one'), service)
  const dist = join(trees.home.tree(a), 'dist')
  const uploads = await writeTree(await t.tmp(), { 'one.js': 'an upload!' })
  await chmod(dist, 0o755)
  await rename(join(dist, 'assets'), join(dist, 'moved'))
  await symlink(uploads, join(dist, 'assets'))
  await trees.stage(b, build('two'), named)
  run(b)
  t.alike(await get('/assets/one.js'), ['page'])
})

test('answers follow HTTP, and a missing file leaves the request to the app', async (t) => {
  const { trees, get, run, ask, ports, folder } = await openNode(t)
  const large = '0123456789'.repeat(40_000)
  await trees.stage(a, {}, named)
  await trees.stage(b, { 'dist/assets/a.css': large, 'dist/assets/empty.js': '' }, named)
  run(a)
  const head = await ask('HEAD /assets/a.css')
  t.ok(/Content-Type: text\/css.*Content-Length: 400000\r\n.*\r\n\r\n$/s.test(head), head)
  const tag = /ETag: (.*)/.exec(head)?.[1]
  t.ok((await ask('GET /assets/a.css', `If-None-Match: ${tag}\r\n`)).startsWith('HTTP/1.1 304'))
  const ranges = { '2-4': '234', '-2': '89', '399998-': '89', '9-2': large, '0-1,4-5': large }
  for (const [range, body] of Object.entries(ranges))
    t.ok(bodyOf(await ask('GET /assets/a.css', `Range: bytes=${range}\r\n`)) === body, range)
  t.is(bodyOf(await ask('DELETE /assets/a.css')), 'page')
  const lines = ['/assets/a.css', '/assets/empty.js'].map(
    (path) => `GET ${path} HTTP/1.1\r\nHost: x\r\n\r\n`
  )
  const pipelined = await new RawClient(
    t,
    ports.http,
    `${lines.join('')}GET / HTTP/1.0\r\n\r\n`
  ).all()
  t.ok(pipelined.split(/HTTP\/1.1 200.*?\r\n\r\n/s).join('|') === `|${large}||page`)
  await rm(folder, { recursive: true })
  t.alike(await get('/assets/a.css'), ['page'])
})
