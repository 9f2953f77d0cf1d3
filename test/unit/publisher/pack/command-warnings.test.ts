import test from 'brittle'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import { defaultStopTarget } from '../../../../lib/core/records/ota-json/stop-target.ts'
import { commandWarnings } from '../../../../lib/publisher/pack/command-warnings.ts'

const web = {
  listen: [{ name: 'http', default: '127.0.0.1:80' }],
  handover: { class: 'overlap', proxy: 'hold' }
}
const decode = (more: object) =>
  decodeOtaJson(
    fromText(
      JSON.stringify({ ota: 1, name: 'a', start: ['app'], state: { class: 'none' }, ...more })
    )
  )
const warnings = (more: object): string => commandWarnings(decode(more)).join('\n')
const verify = (...run: string[]): object => ({ ...web, verify: { run } })

test('shell syntax outside a shell is pointed out', (t) => {
  t.is(
    warnings(verify('curl', 'http://127.0.0.1:$PORT/')),
    'verify runs without a shell, so $PORT is passed as plain text; write ${PORT}'
  )
  for (const word of ['|', '&&', '>', '2>&1', '$TOKEN'])
    t.ok(
      warnings(verify('curl', word, 'x')).includes(`${word} is passed as plain text; write ["sh"`),
      word
    )
  t.is(warnings(verify('sh', '-ec', 'curl 127.0.0.1:$PORT | grep ok')), '')
  t.is(warnings(verify('check', '127.0.0.1:${PORT}', 'a|b', '^ok$', '$5')), '')
})

test("curl's format words are text", async (t) => {
  t.is(decode(verify('curl', '-w', '%{http_code}')).verify?.run[2], '%{http_code}')
  await t.exception(() => decode(verify('curl', '{http_code}')), /unknown placeholder/)
})

test('only known pool workers lose the group signal by default', (t) => {
  const lines = {
    process: [
      'celery -A shop worker',
      'env A=/b .venv/bin/python3 -m celery -A shop worker -c 2',
      'uv run rq worker',
      'python3 manage.py rqworker',
      'bundle exec rake resque:work'
    ],
    group: [
      './run.sh celery worker',
      'sh -c celery worker',
      'python3 supervise.py celery worker',
      'npm run worker',
      'celery beat'
    ]
  }
  for (const [target, all] of Object.entries(lines))
    for (const line of all) t.is(defaultStopTarget(line.split(' ')), target, line)
  t.is(defaultStopTarget(['sh', '-c', 'cd app/ && A=b exec celery -A shop worker']), 'process')
  t.is(defaultStopTarget(['sh', '-c', 'trap cleanup TERM; celery worker']), 'group')
  for (const end of ['& wait', '2>&1 | tee log', '&>log', '&& echo done'])
    t.is(defaultStopTarget(['sh', '-c', `celery -A shop worker ${end}`]), 'process', end)
  for (const end of ['& npm start', '-Q a &celery worker & wait'])
    t.is(defaultStopTarget(['sh', '-c', `celery -A shop worker ${end}`]), 'group', end)
})

test('a worker whose job could be cut short is pointed out', (t) => {
  const start = ['node', 'worker.js']
  t.ok(warnings({ start }).includes('set stop.target'))
  for (const more of [web, { stop: { target: 'group' } }, { start: ['rq', 'worker'] }])
    t.is(warnings({ start, ...more }), '')
  const sidekiq = (timeout: number, ...args: string[]): string =>
    warnings({
      stop: { timeout },
      processes: { jobs: { start: ['bundle', 'exec', 'sidekiq', ...args] } }
    })
  t.ok(sidekiq(300).endsWith('add -t 295'))
  t.alike([sidekiq(30), sidekiq(300, '-t', '290')], ['', ''])
})

test('stop.target and timeout need newer nodes, and are refused where they cannot work', async (t) => {
  const job = { start: ['job'], timeout: 60 }
  await t.exception(() => decode({ processes: { job } }), /requires "schedule"/)
  await t.exception(() => decode({ image: {}, stop: { target: 'group' } }), /cannot be "group"/)
})
