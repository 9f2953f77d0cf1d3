/** How paths become routes, and which route an outcome counts against. */
import { createHash } from 'node:crypto'
import { appendFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'brittle'
import { outcomeOfStatus, outcomes } from '../../../../lib/host/launcher/measure/outcomes.ts'
import {
  hashedName,
  hashOf,
  requestKey
} from '../../../../lib/host/launcher/measure/route-table.ts'
import { RouteCounters } from '../../../../lib/host/launcher/measure/route-counters.ts'
import { RouteMemory } from '../../../../lib/host/launcher/measure/route-memory.ts'
import { maxRoutes, type RouteCounts } from '../../../../lib/core/records/measurement.ts'

/** One version. Each request takes 50 ms of the clock that it shares with `previous`. */
class Version {
  readonly memory: RouteMemory
  readonly clock: { nowMs: number }
  readonly #counters: RouteCounters

  constructor(previous?: Version, release = '') {
    this.memory = previous?.memory ?? new RouteMemory()
    this.clock = previous?.clock ?? { nowMs: 0 }
    this.#counters = new RouteCounters(this.memory)
    this.#counters.clear(release)
  }

  get routes(): Record<string, RouteCounts> {
    const routes: Record<string, RouteCounts> = {}
    for (let after: number | null = 0; after !== null;) {
      const page = this.#counters.page(after)
      if (JSON.stringify(page).length > 60_000) throw new Error('the page is too long')
      Object.assign(routes, Object.fromEntries(page.routes))
      after = page.next
    }
    return routes
  }

  ask(path: string, status = 200, { method = 'GET', hasBody = true } = {}): this {
    const outcome = outcomeOfStatus(status, hasBody)
    this.#counters.count(requestKey(method, path), outcome, 40, (this.clock.nowMs += 50))
    return this
  }

  hang(path: string): this {
    this.#counters.count(requestKey('GET', path), outcomes.unanswered, 0, (this.clock.nowMs += 50))
    return this
  }

  repeat(count: number, path: (index: number) => string, status = 200): this {
    for (let index = 0; index < count; index++) this.ask(path(index), status)
    return this
  }
}

const digest = (seed: number | string): Buffer => createHash('sha256').update(`${seed}`).digest()
const random = (seed: number | string): number => hashOf(`${hashOf(`${seed}`)}`) / 2 ** 30
/** A pronounceable word, which no rule takes for an identifier. */
const word = (seed: number | string): string =>
  [1, 70, 70 ** 2, 70 ** 3]
    .map((unit) => Math.floor(random(seed) * 70 * unit) % 70)
    .map((byte) => 'bdfgklmnprstvz'.charAt(byte % 14) + 'aeiou'.charAt(byte % 5))
    .join('')
/** A rank below `count`, the first ones far more often. */
const popular = (seed: number | string, count: number): number => Math.floor(count ** random(seed))
const nameOf = (path: string): string | undefined => Object.keys(new Version().ask(path).routes)[0]

const social = (i: number): string => {
  if (i % 50 === 0) return '/checkout'
  if (i % 2 === 0) return `/blog/${word(popular(i, 20_000))}`
  return `/${word(`user${popular(i, 20_000)}`)}/${word(popular(`repo${i}`, 5_000))}/issues`
}
const real = (i: number): string => `/api/${word(i % 60)}/${i}/${word(`a${((i % 600) / 60) >> 0}`)}`
const scan = (i: number): string =>
  ['', '/api', `/${word(`d${i}`)}`][i % 3] + `/${word(`s${i}`)}${i % 2 === 0 ? '.php' : ''}`
let orders = 0
const order = (): string => {
  const hex = digest(`order ${orders++}`).toString('hex', 0, 16)
  return `/orders/${hex.replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')}`
}
const shop = (i: number): string => (i % 2 === 0 ? `/u/${word(i)}` : `/cart/${i}`)

test('identifiers are collapsed by their form', (t) => {
  const names = {
    '/?token=secret': '/',
    'http://shop.test/cart/?x=/1': '/cart',
    '/users/42/orders/7.json': '/users/:id/orders/:id.json',
    '/o/3f2504e0-4f89-11d3-9a0c-0305e82c3301': '/o/:id',
    '/o/01ARZ3NDEKTSV4RRFFQ69G5FAV': '/o/:id',
    '/customers/cus_NffrFeUfNV2Hib': '/customers/:id',
    '/commit/b684761/files': '/commit/:id/files',
    '/archive/2026-12-26/10:30': '/archive/:id/:id',
    '/products/1234-red-shoes': '/products/:id',
    '/users/ann%40mail.test': '/users/:id',
    '/@ann': '/:id',
    '/reset/eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxIn0.c2ln': '/reset/:id',
    '/assets/index-BxKaQwfZ.js': '/assets/:file.js',
    '/_next/static/V1StGXR8_Z5jdHi6B-myT/_ssgManifest.js': '/_next/static/:id/:file.js',
    '/a/b/c/d/e/f/g/h/i/j': '/a/b/c/d/e/f/g/h'
  }
  for (const [path, name] of Object.entries(names)) t.is(nameOf(path), `GET ${name}`)
  const fixed = [
    '/api/v2/oauth2/2fa/i18n/sha256',
    '/apis/apps/v1alpha1/customresourcedefinitions',
    '/.well-known/openid-configuration',
    '/google.pubsub.v1.Subscriber/GetIAMPolicyByID',
    '/trpc/user.getById',
    '/wp-json/wp/v2/feed.xml',
    '/%E8%B4%AD%E7%89%A9'
  ]
  for (const path of fixed) t.is(nameOf(path), `GET ${path}`)
})

test('random tokens do not become names', (t) => {
  for (const encoding of ['hex', 'base64url'] as const) {
    const tokens = Array.from({ length: 500 }, (_, i) => digest(i).toString(encoding, 0, 16))
    const kept = tokens.filter((token) => nameOf(`/hook/${token}`) !== 'GET /hook/:id')
    t.ok(kept.length <= 5, `${encoding}: ${kept.length} of 500`)
  }
})

test('slugs and user names share a route, and pages beside them keep theirs', (t) => {
  const old = new Version().repeat(40_000, social)
  t.ok(Object.keys(old.routes).length < 500, `${Object.keys(old.routes).length} routes`)
  t.ok(old.routes['GET /checkout']!.successes > 750)
  const { routes } = new Version(old).repeat(2_000, (i) => social(i + 40_000), 404)
  for (const name of ['GET /checkout', 'GET /blog/*', 'GET /*/*/issues']) {
    t.ok(routes[name]!.refusals >= 20 && old.routes[name]!.successes > 30, name)
  }
})

for (const scannerStatus of [404, 200]) {
  test(`600 routes keep their names under a scanner that gets ${scannerStatus}`, (t) => {
    const old = new Version().repeat(5_000, scan, scannerStatus)
    for (let i = 0; i < 24_000; i++) {
      old.ask(real(i))
      if (i % 7 === 0) old.ask(scan(i + 5_000), scannerStatus)
    }
    const next = new Version(old).repeat(5_000, (i) => scan(i + 50_000), scannerStatus)
    next.repeat(600, real, 404)
    const refused = Object.entries(next.routes).filter(([name]) =>
      /^GET .api.\w+.:id.\w/.test(name)
    )
    const before = old.routes
    t.is(refused.length, 600)
    t.ok(refused.every(([name, now]) => now.refusals === 1 && before[name]!.successes > 0))
    t.ok(Object.keys(old.routes).length < 700)
  })
}

test('guessed identifiers count only once a route has stopped working', (t) => {
  const old = new Version().repeat(100, order).repeat(100, (i) => `/${word(i)}`)
  const scanned = new Version(old)
  for (let i = 0; i < 50; i++)
    scanned
      .ask(order())
      .repeat(5, order, 404)
      .ask(`/x${word(i)}`, 404)
  t.is(scanned.routes['GET /orders/:id']!.refusals, 0)
  t.is(scanned.routes['unmatched']!.refusals, 300)
  t.ok(new Version(old).repeat(200, order, 404).routes['GET /orders/:id']!.refusals > 150)
  t.is(new Version(old).ask(order(), 400).routes['GET /orders/:id']!.refusals, 1)
})

test('the hashed files of the previous build may be gone, but other files may not', (t) => {
  const [before, after, plain] = ['/js/app-BxKa9wfZ.js', '/js/app-Ck3LmQ_a.js', '/js/vendor.js']
  const old = new Version().repeat(50, () => before).ask(plain)
  const refusals = (version: Version): number => version.routes['GET /js/:file.js']!.refusals
  t.is(refusals(new Version(old).ask(after).ask(before, 404)), 0)
  t.is(refusals(new Version(old).ask(after).ask(plain, 404)), 1)
  t.ok(refusals(new Version(old).repeat(100, () => '/js/app-Zx81LmQa.js', 404)) > 70)
})

test("another build's file never counts, however few requests are for the version's own", (t) => {
  const [old, lazy, own] = ['app-BxKa9wfZ.js', 'lazy-Dq3LmQ_a.js', 'app-Ck3LmQ_a.js']
  const [data, upload] = ['/_next/data/V1StGXR8_Z5jdHi6B/cart.json', '/up/IMG_20261226.jpg']
  const before = new Version().repeat(150, (i) => [`/js/${old}`, data, upload][i % 3]!)
  const refusals = (path: string, status = 404): number =>
    Object.entries(new Version(before, 'b').repeat(200, () => path, status).routes)
      .filter(([name]) => name !== 'unmatched')
      .reduce((sum, [, route]) => sum + route.refusals, 0)
  t.is(refusals(`/js/${old}`) + refusals(`/js/${old}`, 403) + refusals(data), 0)
  t.ok(refusals(upload) > 100, 'uploads are no part of a build')
  const hashed = (...names: string[]): void =>
    before.memory.setHashedFiles([
      { release: 'a', hashed: [old, lazy] },
      { release: 'b', hashed: names }
    ])
  hashed(own)
  t.is(refusals(`/js/${lazy}`), 0, 'a file that this node was never asked for')
  t.is(refusals(`/js/${own}`), 200)
  hashed(old)
  t.is(refusals(`/js/${old}`), 200, 'a file that both builds have')
  const [one, two] = ['DEQhPpgwyHiF5jaMVOsea', 'VGM2OaMjNa39RxN5WI_VG'].map(
    (id) => `/_next/static/${id}/_buildManifest.js`
  )
  before.ask(one!)
  hashed(hashedName(two!.replace('_next', '.next'))!)
  t.alike([refusals(one!), refusals(two!)], [0, 200], 'the hash is in the name of the folder')
})

test('an empty answer is a refusal only on a route that has had a body', (t) => {
  const [post, empty] = [{ method: 'POST' }, { method: 'POST', hasBody: false }]
  const version = new Version().ask('/page').ask('/page', 200, { hasBody: false })
  version.ask('/ping', 200, { hasBody: false }).ask('/hook', 200, empty)
  version.ask('/query', 200, post).ask('/query', 200, empty).ask('/query', 201, empty)
  const counts = Object.values(version.routes).map((route) => [route.successes, route.refusals])
  t.alike(counts, [
    [1, 1],
    [1, 0],
    [1, 0],
    [2, 1]
  ])
})

test('the table stays bounded, and makes room as popular paths change', (t) => {
  const version = new Version()
  version.repeat(
    30_000,
    (i) => `/t/${[1, 2, 3].map((k) => word(popular(`${i}/${k}`, 20))).join('/')}`
  )
  t.ok(version.memory.table.routes.size <= maxRoutes)
  for (let day = 0; day < 30; day++) {
    version.repeat(3_000, (i) => `/news/${word(`${day}/${i % 60}`)}`)
    version.clock.nowMs += 86_400_000
  }
  t.ok(version.memory.table.routes.size < maxRoutes / 2)
  t.ok('GET /new/page' in version.repeat(60, () => '/new/page').routes)
})

test('names survive a restart of the launcher', async (t) => {
  const file = join(await t.tmp(), 'routes')
  const before = new Version()
  before.memory.load(file, 0)
  before.repeat(200, shop).memory.save()
  await appendFile(file, '\0\0 damaged\nGET /cut')
  const after = new Version()
  after.memory.load(file, 0)
  t.alike(
    [...after.memory.table.routes].map(({ name }) => name),
    ['GET /cart/:id', 'GET /u/*']
  )
  t.ok(after.repeat(100, shop, 404).routes['GET /u/*']!.refusals > 30)
})

test('a path that has never worked is named by its failures, and gets no route', (t) => {
  const version = new Version().ask('/').ask('/export/7', 404)
  version.repeat(30, (i) => `/export/${i}`, 502).ask('/export/7', 404)
  version.repeat(5_000, (i) => `/${word(i)}/${word(i + 1)}`, 500)
  const { paths = {}, failures } = version.routes['unmatched']!
  t.alike(paths['GET /export/:id'], { failures: 30, refusals: 1 })
  t.is(failures, 5_030)
  t.ok(Object.keys(paths).length <= 16)
  t.alike(Object.keys(version.routes), ['unmatched', 'GET /'])
  t.is(new Version(version).ask('/export/7', 404).routes['unmatched']!.paths, undefined)
})

test('so is one that has never answered', (t) => {
  const version = new Version().ask('/').hang('/orders/1').hang('/orders/2').ask('/orders/2', 504)
  t.alike(version.routes['unmatched']!.paths, {
    'GET /orders/:id': { failures: 1, refusals: 0, unanswered: 2 }
  })
})
