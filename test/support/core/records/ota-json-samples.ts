/** Sample `ota.json` files, and helpers that decode them. */
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'

export type Loose = Readonly<Record<string, unknown>>

export const minimal: Loose = {
  ota: 1,
  name: 'relay',
  start: ['node', 'main.js'],
  state: { class: 'none' }
}

export const relayed: Loose = {
  ...minimal,
  start: ['node', 'bin/http-server', '{tree}/public', '-p', '${PORT}'],
  listen: [{ name: 'http', default: '127.0.0.1:8080' }],
  handover: { class: 'overlap', proxy: 'bytes' },
  health: { probe: { http: 'http:/' } }
}

export const complete: Loose = {
  ota: 1,
  name: 'relay',
  version: '2.4.0',
  level: 2,
  requires: { daemon: '1.4', os: ['linux'], arch: ['x64', 'arm64'], node: '>=20' },
  start: ['node', 'main.js', '--data', '{state}'],
  env: { MODE: 'edge' },
  startTimeout: 60,
  stop: { signal: 'SIGTERM', timeout: 30 },
  listen: [{ name: 'http', proto: 'tcp', default: '[::]:8080', spares: 4 }],
  health: {
    probe: { http: 'http:/healthz', expect: 204 },
    interval: 0.5,
    badFor: 10,
    watchdog: 10
  },
  handover: {
    class: 'exclusive',
    split: false,
    warm: 60,
    observe: 600,
    linger: 1.5,
    drainMax: 30,
    maxPause: 5,
    proxy: 'off'
  },
  state: {
    class: 'snapshot',
    schema: 7,
    from: [5, 6],
    downTo: [6],
    lossOk: false,
    shared: false,
    snapshot: 'freeze',
    retired: ['legacy-index'],
    kinds: { users: { is: 'durable', count: 'atLeast' }, cache: { is: 'ephemeral' } }
  },
  migrate: { run: ['node', 'tools/migrate.js'], down: ['node', 'tools/down.js'], timeout: 600 },
  check: { run: ['node', 'tools/check.js'], timeout: 60 },
  shadow: { policy: 'prefer', window: 60, probe: ['node', 'tools/probe.js'] },
  limits: { memory: 536_870_912, pids: 64, nofile: 4_096, disk: 2_147_483_648 },
  network: {
    policy: 'prefer',
    expect: ['tcp:*.example.test:443', 'udp:10.0.0.0/8:*', 'udp:dht', 'tcp:[::1]/128:53']
  },
  responsibility: { from: 'app' },
  eras: ['mesh-2'],
  params: {
    rate: { type: 'integer', min: 1, max: 100, default: 10, restart: 'nothing' },
    mode: { type: 'choice', of: ['fast', 'safe'] },
    peers: { type: 'list', of: { type: 'text', max: 8 }, most: 2, default: [], restart: ['mesh'] }
  },
  parts: ['mesh']
}

export const decode = (value: unknown) =>
  decodeOtaJson(fromText(typeof value === 'string' ? value : JSON.stringify(value)))

/** Returns the path of the validation error, which must be `BAD_TREE` with a hint. */
export const refusedAt = (value: unknown): string => {
  try {
    decode(value)
    return 'accepted'
  } catch (error) {
    if (!isOtaError(error, 'BAD_TREE')) throw error
    if (error.hint === null) throw new Error('no hint', { cause: error })
    return String(error.facts['path'])
  }
}
