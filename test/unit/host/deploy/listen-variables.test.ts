// The app and its commands know each `listen` address as the operator has set it.
import test from 'brittle'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import { withLoopbackAddresses } from '../../../../lib/host/deploy/shadow/jail-layout.ts'
import { spawnOrder } from '../../../../lib/host/deploy/spec/environment.ts'
import { specOfProcess } from '../../../../lib/host/deploy/spec/processes.ts'
import { mergeRunSpec, noLocalApp } from '../../../../lib/host/deploy/spec/runspec.ts'

const paths = { tree: '/tree', state: '/state', config: '/config', tmp: '/tmp', params: '/params' }
const listen = [
  { name: 'rpc', default: '127.0.0.1:4000' },
  { name: 'p2p-main', default: '0.0.0.0:5000' }
]

function otaOf(fields: object) {
  const base = { ota: 1, name: 'app', start: ['app'], state: { class: 'none' }, listen }
  return decodeOtaJson(fromText(JSON.stringify({ ...base, ...fields })))
}

const specOf = (fields: object, own: object = {}) =>
  mergeRunSpec({ release: 'r', ota: otaOf(fields) }, { ...noLocalApp, ...own })

test("variables and placeholders have the operator's address, or else the default", (t) => {
  const fields = {
    start: ['app', '--rpc=${OTA_ADDRESS_RPC}'],
    env: { URL: 'http://localhost:${OTA_PORT_RPC}' }
  }
  const own = { listen: { rpc: '[::1]:4001' }, args: ['${OTA_PORT_P2P_MAIN}'] }
  const { argv, env } = spawnOrder(specOf(fields, own), '0-1', paths)
  t.alike(argv, ['app', '--rpc=[::1]:4001', '5000'])
  t.alike(
    [env['URL'], env['OTA_HOST_RPC'], env['OTA_PORT_RPC'], env['OTA_ADDRESS_P2P_MAIN']],
    ['http://localhost:4001', '::1', '4001', '0.0.0.0:5000']
  )
})

test('without a proxy, the names that an app may use itself are left to it', (t) => {
  const env = { PORT_RPC: '7', URL: 'x:${PORT}', KEPT: '${OTA_PORT_RPC}' }
  const order = spawnOrder(specOf({}, { env, literalEnv: ['KEPT'] }), '0-1', paths)
  const { PORT, PORT_RPC, URL, KEPT } = order.env
  t.alike({ PORT, PORT_RPC, URL, KEPT }, { PORT: undefined, ...env })
})

test('the run spec stays as it was, so a new daemon restarts no app', (t) => {
  t.alike(specOf({}, { listen: { rpc: '127.0.0.1:4001' } }).env, {})
})

test('a worker knows the addresses, and a shadow run gets them on its own loopback', (t) => {
  const processes = { worker: { start: ['work', '${OTA_ADDRESS_RPC}'] } }
  const spec = specOf({ processes }, { listen: { rpc: '192.0.2.7:4001' } })
  const worker = spawnOrder(specOfProcess(spec, spec.processes![0]!), '0-1', paths)
  t.alike([worker.argv, worker.env['OTA_PORT_RPC']], [['work', '192.0.2.7:4001'], '4001'])
  const shadow = spawnOrder(withLoopbackAddresses(spec), '0-1', paths)
  t.is(shadow.env['OTA_ADDRESS_RPC'], '127.0.0.1:4001')
})

const reading = (word: string) => ({ metrics: { read: { height: { gauge: ['cli', word] } } } })

test('a placeholder needs its entry', async (t) => {
  await t.exception(() => otaOf(reading('${OTA_PORT_API}')), /no entry for.*OTA_PORT_API/)
})
