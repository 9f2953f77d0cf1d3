/** Parsing and validation of `ota.json`. */
import test from 'brittle'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { isReservedEnv, portVariable } from '../../../../lib/core/records/ota-json/commands.ts'
import { stateIncompatibilities } from '../../../../lib/core/records/ota-json/state-compatibility.ts'
import { decodeCheckResult } from '../../../../lib/core/records/ota-json/hook-result.ts'
import type { StateRules } from '../../../../lib/core/records/ota-json/types.ts'
import {
  complete,
  decode,
  minimal,
  refusedAt,
  relayed,
  type Loose
} from '../../../support/core/records/ota-json-samples.ts'

test('a program needs four keys, and its defaults are strict', (t) => {
  const ota = decode(minimal)
  t.is(ota.level, 0)
  t.alike(ota.start, ['node', 'main.js'])
  t.alike([ota.handover.class, ota.handover.proxy, ota.handover.split], ['exclusive', 'off', false])
  t.alike(
    [ota.handover.warmMs, ota.handover.observeMs, ota.handover.lingerMs],
    [60_000, 600_000, 1_500]
  )
  t.alike([ota.state.lossOk, ota.state.shared, ota.state.schema], [false, false, 0])
  t.alike(ota.health.probe, { tag: 'alive', aliveMs: 20_000 })
  t.alike([ota.shadow.policy, ota.network.policy, ota.network.expect], ['prefer', 'prefer', []])
  t.alike(ota.responsibility, { tag: 'fixed', value: 0 })
  t.alike([ota.migrate, ota.check, ota.handover.maxPauseMs, ota.params.size], [null, null, null, 0])
  t.alike([ota.startTimeoutMs, ota.stop.timeoutMs, ota.stop.signal], [60_000, 30_000, 'SIGTERM'])
})

test('every key of the format is read, seconds become milliseconds', (t) => {
  const ota = decode(complete)
  t.alike(ota.listen, [{ name: 'http', proto: 'tcp', host: '::', port: 8_080, spares: 4 }])
  t.alike(ota.health, {
    probe: { tag: 'http', listen: 'http', path: '/healthz', expect: 204 },
    intervalMs: 500,
    badForMs: 10_000,
    watchdogMs: 10_000
  })
  t.is(ota.env.get('MODE'), 'edge')
  t.alike(ota.state.kinds.get('users'), { is: 'durable', count: 'atLeast' })
  t.alike(ota.state.kinds.get('cache'), { is: 'ephemeral', count: 'same' })
  t.alike(ota.migrate?.down, ['node', 'tools/down.js'])
  t.is(ota.limits.disk, 2_147_483_648)
  t.is(ota.handover.maxPauseMs, 5_000)
})

test('an app behind the relay names its port in the start line', (t) => {
  const ota = decode(relayed)
  t.is(ota.start.at(-1), '${PORT}')
  t.alike(ota.health.probe, { tag: 'http', listen: 'http', path: '/', expect: 200 })
  t.alike([portVariable('http', 0), portVariable('my-admin.1', 1)], ['PORT', 'PORT_MY_ADMIN_1'])
  const probe = decode({ ...relayed, health: {} }).health.probe
  t.alike(probe, { tag: 'tcp', listen: 'http' }, 'without a probe the first port must accept')
})

test('a missing required key is named', (t) => {
  for (const key of ['ota', 'name', 'state']) {
    const { [key]: _, ...rest } = minimal
    t.is(refusedAt(rest), key)
  }
  t.is(refusedAt({ ...minimal, state: {} }), 'state.class')
})

test('rejects unknown keys unless they start with x-', (t) => {
  t.is(refusedAt({ ...complete, strat: 1 }), '')
  for (const [key, value] of Object.entries(complete)) {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) continue
    // These sections have user-defined keys.
    if (key === 'env' || key === 'params') continue
    t.is(refusedAt({ ...complete, [key]: { ...value, extra: 1 } }), key, key)
    t.is(
      refusedAt({ ...complete, [key]: { ...value, 'x-mine': { any: [1, null] } } }),
      'accepted',
      key
    )
  }
  t.is(refusedAt({ ...complete, 'x-note': 'hello' }), 'accepted')
})

test('every wrong type or range is refused with its path', (t) => {
  const cases: readonly (readonly [string, Loose])[] = [
    ['ota', { ota: 2 }],
    ['ota', { ota: '1' }],
    ['name', { name: 'Relay' }],
    ['name', { name: 'x'.repeat(33) }],
    ['version', { version: 'a\nb' }],
    ['level', { level: 3 }],
    ['level', { level: '0' }],
    ['requires.daemon', { requires: { daemon: 'new' } }],
    ['requires.os[1]', { requires: { os: ['linux', 5] } }],
    ['requires.os', { requires: { os: ['linux', 'linux'] } }],
    ['requires.node', { requires: { node: '^20' } }],
    ['start', { start: [] }],
    ['start', { start: 'node main.js' }],
    ['start', { start: ['/usr/bin/node'] }],
    ['start', { start: ['../node'] }],
    ['start', { start: ['node', '{home}'] }],
    ['start', { start: ['node', '${PORT}'] }],
    ['start', { start: ['node', '${HOME}'] }],
    ['start[1]', { start: ['node', 'a\u0000b'] }],
    ['startTimeout', { startTimeout: 0 }],
    ['startTimeout', { startTimeout: null }],
    ['stop.signal', { stop: { signal: 'SIGKILL' } }],
    ['listen[0].default', { listen: [{ name: 'http', default: '8080' }] }],
    ['listen[0].default', { listen: [{ name: 'http', default: 'h:70000' }] }],
    ['listen[0].proto', { listen: [{ name: 'http', default: 'h:1', proto: 'udp' }] }],
    ['listen', { listen: [1, 2].map(() => ({ name: 'http', default: 'h:1' })) }],
    ['health.probe', { health: { probe: {} } }],
    ['health.probe', { health: { probe: { alive: 5, command: ['x'] } } }],
    ['health.probe.expect', { health: { probe: { alive: 5, expect: 200 } } }],
    ['health.probe.http', { health: { probe: { http: 'admin:/' } } }],
    ['health.probe.http', { health: { probe: { http: '/healthz' } } }],
    ['health.probe.tcp', { health: { probe: { tcp: 'http' } } }],
    ['health.probe.command', { health: { probe: { command: [] } } }],
    ['health.interval', { health: { interval: 0 } }],
    ['handover.class', { handover: { class: 'rolling' } }],
    ['handover.linger', { handover: { linger: -1 } }],
    ['state.class', { state: { class: 'sql' } }],
    ['state.schema', { state: { class: 'none', schema: 1.5 } }],
    ['state.lossOk', { state: { class: 'none', lossOk: 'no' } }],
    ['state.kinds.users.is', { state: { class: 'external', kinds: { users: {} } } }],
    ['migrate.run', { migrate: { run: ['/bin/sh'] } }],
    ['check.run', { check: { run: ['node', '../check.js'] } }],
    ['check.run', { check: { run: ['node', '/etc/check.js'] } }],
    ['check.timeout', { check: { run: ['node'], timeout: 1e9 } }],
    ['limits.pids', { limits: { pids: 0 } }],
    ['network.expect[0]', { network: { expect: ['example.test'] } }],
    ['responsibility.fixed', { responsibility: { fixed: 101 } }],
    ['responsibility.from', { responsibility: {} }],
    ['responsibility.run', { responsibility: { from: 'app', run: ['x'] } }],
    ['eras[0]', { eras: ['Mesh 2'] }],
    ['params', { params: 'hot' }],
    ['params.a b', { params: { 'a b': { type: 'boolean' } } }],
    ['params.a.type', { params: { a: { type: 'date' } } }],
    ['params.a.max', { params: { a: { type: 'boolean', max: 1 } } }],
    ['params.a.min', { params: { a: { type: 'number', min: 2, max: 1 } } }],
    ['params.a.default', { params: { a: { type: 'integer', max: 5, default: 6 } } }],
    ['params.a.of', { params: { a: { type: 'choice', of: [] } } }],
    ['params.a.of.type', { params: { a: { type: 'list', of: { type: 'list' } } } }],
    ['params.a.restart', { params: { a: { type: 'boolean', restart: 'some' } } }],
    ['', { build: { run: ['make'], out: 'dist' } }]
  ]
  for (const [path, change] of cases) t.is(refusedAt({ ...minimal, ...change }), path, path)
})

test('a release cannot set reserved environment variables', (t) => {
  const names = [
    'NODE_OPTIONS',
    'LD_PRELOAD',
    'DYLD_INSERT_LIBRARIES',
    'OTA_FD',
    'LISTEN_FDS',
    'PATH'
  ]
  for (const name of [...names, 'ld_preload', 'LD_LIBRARY_PATH', 'HOME', 'PORT']) {
    t.ok(isReservedEnv(name), name)
    t.is(refusedAt({ ...minimal, env: { [name]: 'x' } }), `env.${name}`)
  }
  for (const name of ['MODE', 'TZ', 'LANG', 'PORTAL']) t.absent(isReservedEnv(name), name)
  t.is(refusedAt({ ...minimal, env: { 'a b': 'x' } }), 'env.a b')
  t.is(refusedAt({ ...minimal, env: { MODE: 5 } }), 'env.MODE')
})

test('inconsistent settings are reported at the field to change', (t) => {
  const state = { class: 'snapshot', schema: 2, from: [1] }
  const check = { run: ['node', 'check.js'] }
  const migrate = { run: ['node', 'migrate.js'] }
  const cases: readonly (readonly [string, Loose])[] = [
    ['handover', { handover: { class: 'overlap' } }],
    ['handover', { handover: { proxy: 'bytes' } }],
    ['handover', { ...relayed, state, check, migrate }],
    ['check', { state: { class: 'snapshot' } }],
    ['migrate', { state, check }],
    ['migrate', { migrate }],
    ['migrate', { state: { ...state, downTo: [1] }, check, migrate }],
    ['state', { state: { ...state, downTo: [2] }, check, migrate: { ...migrate, down: ['x'] } }],
    ['state', { state: { class: 'external', retired: ['a'], kinds: { a: { is: 'durable' } } } }],
    ['state', { state: { class: 'external', snapshot: 'freeze' } }],
    ['state', { state: { class: 'append-only', lossOk: true } }],
    ['state', { state: { class: 'none', kinds: { a: { is: 'durable' } } } }],
    ['state', { state: { ...state, from: [3] }, check, migrate }],
    ['migrate', { state: { class: 'append-only' }, migrate }],
    ['migrate', { state: { class: 'external', schema: 2, from: [1] }, migrate }],
    ['health', { health: { watchdog: 5 } }],
    ['params', { params: { a: { type: 'boolean', restart: 'nothing' } } }],
    ['params', { level: 2, params: { a: { type: 'boolean', restart: ['mesh'] } } }],
    ['params', { start: ['node', 'main.js', '{params}'] }],
    ['level', { responsibility: { from: 'app' } }]
  ]
  for (const [path, change] of cases) t.is(refusedAt({ ...minimal, ...change }), path, path)
  t.is(refusedAt({ ...relayed, state: { ...state, shared: true }, check, migrate }), 'accepted')
})

const rulesOf = (change: object): StateRules =>
  decode({
    ...minimal,
    check: { run: ['node', 'check.js'] },
    migrate: { run: ['node', 'migrate.js'] },
    state: { class: 'snapshot', schema: 2, from: [1], ...change }
  }).state

test('data kinds can be added freely but must be removed explicitly', (t) => {
  const users = { is: 'durable' }
  const cache = { is: 'ephemeral' }
  const store = { is: 'inPlace' }
  const before = { schema: 1, rules: rulesOf({ kinds: { users, cache, store } }) }
  const faults = (change: object) => stateIncompatibilities(before, rulesOf(change))
  t.alike(faults({ kinds: { users, store, profiles: users } }), [])
  t.alike(faults({ kinds: { store }, retired: ['users'] }), [])
  t.alike(faults({ kinds: { store } }), ['kind "users" of the state is neither kept nor retired'])
  t.alike(faults({ kinds: { users: cache, store } }), [
    'kind "users" of the state becomes ephemeral'
  ])
  t.is(faults({ kinds: {} }).length, 2)
  t.alike(faults({ kinds: { users, store }, from: [] }), [
    'state schema 1 is not listed in state.from (none)'
  ])
  t.alike(
    stateIncompatibilities({ schema: 1, rules: null }, rulesOf({})),
    [],
    'nothing else is known'
  )
  const none = decode(minimal).state
  t.is(stateIncompatibilities(before, none).length, 2, 'state that goes whole goes by name too')
  t.alike(stateIncompatibilities({ schema: 7, rules: null }, none), [])
})

const read = (text: string) => decodeCheckResult(fromText(text))

test('check output is parsed strictly', (t) => {
  const { schema, kinds } = read('{"schema":2,"kinds":{"users":{"count":3,"hash":"ab"}},"x-at":1}')
  t.alike([schema, kinds.get('users')], [2, { count: 3, hash: 'ab' }])
  t.is(read('{"schema":2}').kinds.size, 0)
  const wrong = ['', '[]', '{}', '{"schema":"2"}', '{"schema":-1}', '{"schema":2,"more":1}']
  const kind = ['{}', '{"count":-1}', '{"count":1.5}', '{"count":1,"hash":2}', '{"count":1,"is":2}']
  for (const text of [...wrong, ...kind.map((item) => `{"schema":2,"kinds":{"users":${item}}}`)]) {
    try {
      read(text)
      t.fail(text)
    } catch (error) {
      t.ok(isOtaError(error, 'BAD_TREE'), text)
    }
  }
})

test('the hint for a program outside the tree gives a command that is accepted', (t) => {
  const program = '/usr/share/tomcat10/bin/catalina.sh'
  try {
    decode({ ...minimal, start: [program, 'run'] })
    t.fail('accepted')
  } catch (error) {
    const [, words] = /begin with (.*)/.exec(isOtaError(error) ? (error.hint ?? '') : '') ?? []
    const start = JSON.parse(`[${words}, "run"]`) as string[]
    t.alike(decode({ ...minimal, start }).start, ['env', program, 'run'])
  }
})
