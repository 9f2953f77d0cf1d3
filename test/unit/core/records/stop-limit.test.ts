import test from 'brittle'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'

const program = { start: ['app'], state: { class: 'external' }, health: { probe: { alive: 5 } } }
const decode = (handover: object, rest: object = program) =>
  decodeOtaJson(fromText(JSON.stringify({ ota: 1, name: 'app', handover, ...rest })))

test('a limit is read', (t) => {
  const ota = decode({ maxUnavailable: 2, groupBy: 'shard_id' })
  t.alike([ota.handover.maxUnavailable, ota.handover.groupBy], [2, 'shard_id'])
})

test('a service that has its own manager can have a limit', async (t) => {
  const service = { activate: { run: ['systemctl', 'restart', 'etcd'] } }
  t.is(decode({ maxUnavailable: 1 }, service).handover.maxUnavailable, 1)
  await t.exception(() => decode({ maxUnavailable: 1 }, {}), /needs a program/)
})

test('a limit that could never be kept, or a label without one, is refused', async (t) => {
  for (const maxUnavailable of [0, -1, 1.5, '1', '25%'])
    await t.exception(() => decode({ maxUnavailable }), /handover\.maxUnavailable/)
  await t.exception(() => decode({ groupBy: 'shard' }), /handover\.groupBy.*needs maxUnavailable/)
  await t.exception(() => decode({ maxUnavailable: 1, groupBy: 'shard=a' }), /handover\.groupBy/)
})
