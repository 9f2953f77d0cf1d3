import test from 'brittle'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { Field } from '../../../../lib/core/records/ota-json/field.ts'
import {
  boolean,
  seconds,
  section,
  type Scope
} from '../../../../lib/core/records/ota-json/shape.ts'
import { parseJson } from '../../../../lib/core/records/ota-json/strict-json.ts'

const example = section('example', {
  wait: seconds(0, 10).default(1.5).since('9.0.0'),
  loud: boolean.optional().publishedAs('x-upswell-loud')
})

function read(file: object) {
  const scope: Scope = { isImage: false, listen: [], ports: [], newerFields: [] }
  const value = example.read(new Field(parseJson(fromText(JSON.stringify(file))), 'example'), scope)
  return { value, newer: scope.newerFields }
}

test('one declaration gives the default, the bounds and the schema', async (t) => {
  t.alike(read({}).value, { waitMs: 1_500 })
  t.alike(seconds(0, 10).default(1.5).schema, {
    type: 'number',
    minimum: 0,
    maximum: 10,
    default: 1.5
  })
  await t.exception(() => read({ wait: 11 }), /example\.wait: expected 0 to 10, got 11/)
  await t.exception(() => read({ wiat: 1 }), /unknown key "wiat"/)
})

test('a newer field keeps a release from older nodes only if the file has it', (t) => {
  t.alike(read({}).newer, [])
  t.alike(read({ wait: 1.5 }).newer, [{ version: '9.0.0', feature: 'example.wait' }])
})

test('a field is read under its published name, but not under both', async (t) => {
  t.is(read({ 'x-upswell-loud': true }).value.loud, true)
  await t.exception(() => read({ loud: true, 'x-upswell-loud': true }), /cannot be combined/)
})
