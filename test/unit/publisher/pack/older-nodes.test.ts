import test from 'brittle'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import { leastVersion } from '../../../../lib/publisher/pack/older-nodes.ts'

const decode = (fields: object) =>
  decodeOtaJson(fromText(JSON.stringify({ ota: 1, name: 'a', ...fields })))
const program = (...start: string[]) => ({ start, state: { class: 'none' } })

test('a release that nodes run is kept from those that might refuse its fields', (t) => {
  for (const fields of [
    program('app'),
    { ...program('app'), processes: { worker: { start: ['work'] } } },
    { image: {}, state: { class: 'none' } },
    { activate: { run: ['systemctl', 'restart', 'app'] } }
  ]) {
    t.is(leastVersion(decode(fields)), '0.32.0')
    t.is(decode(fields).newestField, undefined, 'no supported version is warned of')
  }
})

test('a release that upgrades Upswell reaches every version', (t) => {
  t.is(leastVersion(decode({})), undefined, 'a program with the library')
  t.is(leastVersion(decode(program('node', 'ota-node.js'))), undefined)
  t.is(leastVersion(decode(program('node', 'dist/bin/ota-node.js'))), undefined)
})

test("the author's own requirement stands", (t) => {
  t.is(leastVersion(decode({ ...program('app'), requires: { daemon: '0.20' } })), undefined)
})
