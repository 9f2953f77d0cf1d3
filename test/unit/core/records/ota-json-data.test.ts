/** `ota.json` without a start command. */
import test from 'brittle'
import {
  activateText,
  allowActivateFlag
} from '../../../../lib/core/records/ota-json/activate-section.ts'
import { isDataRelease } from '../../../../lib/core/records/ota-json/data-release.ts'
import {
  complete,
  decode,
  minimal,
  refusedAt,
  type Loose
} from '../../../support/core/records/ota-json-samples.ts'

const data = { ota: 1, name: 'site' }

test('a file without start is a data release, which is never run in a shadow', (t) => {
  const ota = decode(data)
  t.ok(isDataRelease(ota))
  t.absent(isDataRelease(decode(minimal)))
  t.alike(decode({ ...data, state: { class: 'none' } }), ota, 'state is optional')
  t.alike([ota.validate, ota.shadow.policy, ota.network.policy], [undefined, 'off', 'off'])
})

test('the time limit of the validation is the time allowed for the switch', (t) => {
  const run = ['node', 'check.js']
  t.alike(decode({ ...data, validate: { run } }).validate, { run, timeoutMs: 60_000 })
  t.is(decode({ ...data, validate: { run, timeout: 900 } }).startTimeoutMs, 900_000)
})

test('settings of a program show that start was forgotten', (t) => {
  const allowed = ['ota', 'name', 'version', 'requires', 'env', 'eras', 'start', 'params']
  for (const [key, value] of Object.entries(complete)) {
    if (!allowed.includes(key)) t.is(refusedAt({ ...data, [key]: value }), 'start', key)
  }
  const { version, requires, env, eras } = complete
  const params = { size: { type: 'integer', default: 1 } }
  const shared = { version, requires, env, eras, params, responsibility: { fixed: 50 } }
  t.is(refusedAt({ ...data, ...shared }), 'accepted')
})

test('an invalid validation command is refused with its path', (t) => {
  const cases: readonly (readonly [string, Loose])[] = [
    ['validate', { validate: ['node', 'check.js'] }],
    ['validate', { ...minimal, validate: { run: ['true'] } }],
    ['validate.run', { validate: {} }],
    ['validate.run', { validate: { run: [] } }],
    ['validate.run', { validate: { run: ['/bin/true'] } }],
    ['validate.run', { validate: { run: ['node', '../check.js'] } }],
    ['validate.timeout', { validate: { run: ['true'], timeout: 0 } }],
    ['start', { start: [] }],
    ['start', { start: null }]
  ]
  for (const [path, change] of cases) t.is(refusedAt({ ...data, ...change }), path, path)
})

const service = { ...data, activate: { run: ['nginx', '-c', '/etc/nginx/a.conf', '-s', 'reload'] } }

test('with activate, data can describe the service that reads it', (t) => {
  const ota = decode(service)
  t.ok(isDataRelease(ota))
  t.alike(ota.activate, { ...service.activate, timeoutMs: 120_000, privileged: true })
  t.alike(ota.health.probe, { tag: 'alive', aliveMs: 0 }, 'without a probe, the command decides')
  t.alike([ota.handover.warmMs, ota.handover.observeMs], [0, 600_000], 'it has a trial')
  t.is(decode({ ...service, handover: { observe: 30 } }).handover.observeMs, 30_000)
  const listen = [{ name: 'http', default: '127.0.0.1:80' }]
  const metrics = { http: 'http:/metrics', read: { queue: { gauge: 'queue' } } }
  const validate = { run: ['true'], timeout: 900 }
  const probed = decode({ ...service, listen, validate, 'x-upswell-metrics': metrics })
  t.alike(probed.health.probe, { tag: 'tcp', listen: 'http' })
  t.alike([probed.metrics?.path, probed.startTimeoutMs], ['/metrics', 60_000])
})

test('an invalid service is refused with its path', (t) => {
  const cases: readonly (readonly [string, Loose])[] = [
    ['activate', minimal],
    ['activate', { activate: ['systemctl', 'restart', 'a'] }],
    ['activate.run', { activate: { run: 'systemctl restart a' } }],
    ['activate.run', { activate: { run: ['reload', '${PORT}'] } }],
    ['activate.privileged', { activate: { run: ['a'], privileged: 'no' } }],
    ['health.probe', { health: { probe: { alive: 5 } } }],
    ['health.probe.http', { health: { probe: { http: 'http:/' } } }],
    ['start', { handover: { proxy: 'bytes' } }]
  ]
  for (const [path, change] of cases) t.is(refusedAt({ ...service, ...change }), path, path)
})

test('different commands are allowed by different texts', (t) => {
  const commands = [['a', 'b'], ['a b'], ['"a', 'b"'], ['a', 'b', ''], ['a', 'b', '""']]
  t.is(new Set(commands.map(activateText)).size, commands.length)
  const flag = allowActivateFlag(activateText(['sh', '-c', "echo 'a'"]))
  t.is(flag, String.raw`--allow-activate 'sh -c "echo '\''a'\''"'`)
})
