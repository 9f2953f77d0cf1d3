import test from 'brittle'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { withWorkChecks } from '../../../../lib/core/records/authority/pace-extension.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { describeDelays, describeJudging } from '../../../../lib/publisher/review/judging-checks.ts'

const listen = [{ name: 'api', default: '127.0.0.1:80' }]
const app = { ota: 1, name: 'a', start: ['a'], listen, state: { class: 'none' } }
const decode = (keys: object) => decodeOtaJson(fromText(JSON.stringify({ ...app, ...keys })))
const reading = (more: object) => ({ http: 'api:/', read: { served: { counter: 'a', ...more } } })
const metrics = reading({ bad: 'down' })
const peer = { address: ['a'], run: ['b'] }
const both = { metrics, verify: { peer } }

function judged(keys: object, old = keys, { isOpen = false, nodes = 6 } = {}): string {
  const { policy } = readPolicyFile({}, { nodes })
  return describeJudging({ otaJson: decode(keys), previous: decode(old), policy, isOpen }).join(
    '; '
  )
}

test('the review says what will judge a release', (t) => {
  const expected: readonly (readonly [string, RegExp])[] = [
    [judged({}), /^only by whether it keeps running.*"metrics", "verify.peer", "verify.run"/],
    [judged({ metrics: reading({}) }), /^only by whether it keeps running/],
    [judged({ handover: { proxy: 'bytes' } }), /^by its requests, its probe$/],
    [judged(both), /^by metric served, verify.peer, its probe$/],
    [judged({ metrics }, { 'x-upswell-metrics': reading({}) }), /^by metric served/],
    [judged(both, {}), /^only .*served is new.*not tested by peers: .*next release/],
    [
      judged({}, both),
      /served is no longer compared; not tested by peers: verify.peer was removed/
    ],
    [
      judged(both, both, { isOpen: true }),
      /^by metric served, its probe; not tested .*open network/
    ],
    [judged(both, both, { nodes: 2 }), /needs three members/]
  ]
  for (const [text, pattern] of expected) t.ok(pattern.test(text), text)
})

test("the review says when the plan's estimate is too short", (t) => {
  const { policy: plain } = readPolicyFile({}, { nodes: 6 })
  const policy = { ...plain, ext: withWorkChecks(plain.ext, true) }
  const brokenChecks = [{ kind: 'metric', names: ['served'], cause: 'GET /: HTTP 404' }]
  const broken = [{ member: true, state: 'running', release: 'a', faults: { brokenChecks } }]
  const delays = (keys: object, nodes: typeof broken = []): string =>
    describeDelays({
      otaJson: decode(keys),
      previous: decode(keys),
      policy,
      isOpen: false,
      nodes
    }).join()
  t.ok(delays({ metrics }).startsWith('longer if served rises seldom'))
  t.ok(
    /^about \d+ min without traffic/.test(delays({ metrics }, broken)),
    delays({ metrics }, broken)
  )
  t.is(delays(both, broken), '')
  t.is(delays({ metrics: reading({ bad: 'down', per: 'b' }) }), '')
})

test('mistakes in these keys are named', async (t) => {
  const mistakes: readonly (readonly [object, RegExp])[] = [
    [{ metrics: reading({ bad: 'low' }) }, /served.bad: expected one of down, up/],
    [{ 'x-upswell-metrics': metrics }, /does not support "bad"/],
    [{ metrics, 'x-upswell-metrics': reading({}) }, /cannot be combined/],
    [{ verify: {} }, /verify.run: is missing/],
    [{ verify: { peer: ['a'] } }, /verify.peer: expected an object/],
    [{ verify: { peer: { run: ['a'] } } }, /verify.peer.address: is missing/],
    [{ verify: { peer, timeout: 5 } }, /verify.timeout: needs verify.run/],
    [{ verify: { peer: { ...peer, timeout: 121 } } }, /expected 1 to 120/]
  ]
  for (const [keys, message] of mistakes) await t.exception(() => decode(keys), message)
})

test('the review counts on no check that cannot run on most nodes', (t) => {
  const { policy } = readPolicyFile({}, { nodes: 6 })
  const well = { member: true, state: 'running', release: 'a' }
  const broken = (kind: string, name: string, cause: string) => ({
    ...well,
    faults: { brokenChecks: [{ kind, names: [name], cause }] }
  })
  const unread = broken('metric', 'served', 'GET /: HTTP 404')
  const untested = broken('verify.peer', 'address', 'exited with code 2')
  const tested = { ...well, checks: [{ name: 'web', checks: ['peers' as const] }] }
  const on = (...nodes: NonNullable<Parameters<typeof describeJudging>[0]['nodes']>): string =>
    describeJudging({
      otaJson: decode(both),
      previous: decode(both),
      policy,
      isOpen: false,
      nodes
    }).join('; ')
  t.is(
    on(unread, unread, well),
    'by verify.peer, its probe; not by metric served: on 2 of 3 nodes, metric served cannot be read: GET /: HTTP 404'
  )
  t.is(
    on(untested, well, well),
    'by metric served, its probe; not by verify.peer: on 1 of 3 nodes, verify.peer.address exited with code 2'
  )
  const all = 'by metric served, verify.peer, its probe'
  t.ok(on(unread, well, well).startsWith(`${all}; on 1 of 3 nodes`), "one machine's fault")
  t.ok(on(untested, tested, tested).startsWith(`${all}; on 1 of 3 nodes`))
  t.is(on({ ...unread, member: false }, { ...unread, state: 'offline' }, well), all)
})

test('the review says that followers wait for a member, under a plan for few nodes', (t) => {
  const follower = { member: false, state: 'running', release: 'a' }
  const delays = (nodes: number, memberState: string): string =>
    describeDelays({
      otaJson: decode({}),
      previous: decode({}),
      policy: readPolicyFile({ plan: 'fast' }, { nodes }).policy,
      isOpen: false,
      nodes: [follower, { ...follower, member: true, state: memberState }]
    }).join()
  t.ok(delays(1, 'offline').startsWith('counted from when a member is online'))
  t.alike([delays(1, 'running'), delays(100, 'offline')], ['', ''])
})
