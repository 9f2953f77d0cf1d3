/** `ota.json` without a start command. */
import test from 'brittle'
import { isDataRelease } from '../../../lib/records/ota-json/data-release.ts'
import {
  complete,
  decode,
  minimal,
  refusedAt,
  type Loose
} from '../../support/records/ota-json-samples.ts'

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
