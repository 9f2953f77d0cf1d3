/** Which redirects the launcher counts as failures. */
import test from 'brittle'
import { MeasuredRequest } from '../../../../lib/host/launcher/measure/measured-request.ts'
import { RequestMeter } from '../../../../lib/host/launcher/measure/request-meter.ts'
import { RouteCounters } from '../../../../lib/host/launcher/measure/route-counters.ts'
import { RouteMemory } from '../../../../lib/host/launcher/measure/route-memory.ts'

type Headers = Record<string, string>
type Step = readonly [request: string, location: string, sent?: Headers, answered?: Headers]

/** The failures and the redirects among these answers, which are `gapMs` apart. */
function count(steps: readonly Step[], gapMs = 10): readonly number[] {
  const counters = new RouteCounters(new RouteMemory())
  const meter = new RequestMeter(counters)
  for (const [index, [line, location, sent, answered]] of steps.entries()) {
    const [method = '', target = ''] = line.split(' ')
    const nowMs = index * gapMs
    const request = new MeasuredRequest(meter, method, target, nowMs)
    const [asked, given]: Headers[] = [
      { host: 'shop.test', ...sent },
      { location, ...answered }
    ]
    request.answered(302, '', nowMs)
    request.redirected(
      (name) => asked![name],
      (name) => given![name],
      nowMs
    )
    request.ended(nowMs)
  }
  const redirects = counters.page(0).routes.reduce((sum, [, one]) => sum + (one.redirects ?? 0), 0)
  return [counters.totals.failures, redirects]
}

const secure = { 'x-forwarded-proto': 'https' }

test('a redirect that leads back to itself is a failure', (t) => {
  for (const location of [
    '/cart?a=1',
    'cart?a=1',
    '?a=1',
    '/cart?a=1#top',
    'https://SHOP.test:443/cart?a=1'
  ])
    t.alike(count([['GET /cart?a=1', location, secure]]), [1, 0], location)
  const slashes: Step[] = [
    ['GET /cart', '/cart/'],
    ['GET /cart/', '/cart']
  ]
  t.alike(count([...slashes, ...slashes]), [3, 1])
  t.alike(
    count([
      ['GET /a', '/b'],
      ['GET /b', '/c'],
      ['GET /c', '/a']
    ]),
    [1, 2]
  )
  t.alike(count(slashes, 5_000), [0, 2], 'unless the answers are far apart')
})

test('a redirect that a client can get past is none', (t) => {
  const steps: Step[] = [
    ['GET /cart', 'https://shop.test/cart'],
    ['GET /cart', 'https://www.shop.test/cart', secure],
    ['GET /cart', '/cart?page=1'],
    ['POST /cart', '/cart'],
    ['GET /cart', '/cart', {}, { 'set-cookie': 'seen=1' }],
    ['GET /cart', 'http://['],
    ['GET /cart', '']
  ]
  for (const step of steps) t.alike(count([step]), [0, 1], JSON.stringify(step))
  t.alike(
    count([
      ['GET /home', '/login'],
      ['GET /login', '/home', { cookie: 'user=1' }]
    ]),
    [0, 2]
  )
})
