/** Validation and carry-over of app parameters. */
import test from 'brittle'
import * as fc from 'fast-check'
import { fromText, toText } from '../../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import {
  changedParams,
  decodeParams,
  encodeParams,
  restartFor
} from '../../../../lib/core/records/ota-json/params.ts'
import { decodeOtaJson, sameProgram } from '../../../../lib/core/records/ota-json/decode.ts'
import type { OtaJson } from '../../../../lib/core/records/ota-json/types.ts'

const schema = {
  on: { type: 'boolean', default: true, restart: 'nothing' },
  rate: { type: 'integer', min: 1, max: 100, restart: 'nothing' },
  share: { type: 'number', min: 0, max: 1, default: 0.5, restart: ['mesh'] },
  name: { type: 'text', max: 8, default: '' },
  mode: { type: 'choice', of: ['fast', 'safe'], default: 'safe', restart: ['mesh', 'disk'] },
  peers: { type: 'list', of: { type: 'text', max: 8 }, most: 2, default: [] }
}

const otaOf = (params: object, change: object = {}): OtaJson => {
  const least = { ota: 1, name: 'x', start: ['node'], state: { class: 'none' }, level: 2 }
  return decodeOtaJson(
    fromText(JSON.stringify({ ...least, parts: ['mesh', 'disk'], params, ...change }))
  )
}
const { params } = otaOf(schema)
const json = (value: object) => fromText(JSON.stringify(value))

/** Returns the validation message for a value. */
function refusal(value: object): string {
  try {
    decodeParams(json(value), params)
    return 'accepted'
  } catch (error) {
    if (!isOtaError(error, 'BAD_TREE')) throw error
    return error.message
  }
}

test('a bad value is refused with its path', (t) => {
  const cases: readonly (readonly [object, string])[] = [
    [{}, 'params.json: rate: is missing, and ota.json gives it no default'],
    [{ rate: 0 }, 'params.json: rate: expected 1 to 100, got 0'],
    [{ rate: 1.5 }, 'params.json: rate: expected an integer, got 1.5'],
    [{ rate: '5' }, 'params.json: rate: expected a number, got "5"'],
    [{ rate: 5, on: 1 }, 'params.json: on: expected true or false, got 1'],
    [{ rate: 5, name: 'far too long' }, 'params.json: name: at most 8 bytes, have 12'],
    [{ rate: 5, mode: 'slow' }, 'params.json: mode: expected one of fast, safe, got "slow"'],
    [{ rate: 5, peers: ['a', 7] }, 'params.json: peers[1]: expected a string, got 7'],
    [{ rate: 5, peers: ['a', 'b', 'c'] }, 'params.json: peers: at most 2 entries, have 3'],
    [{ rate: 5, raet: 6 }, 'params.json: unknown key "raet"']
  ]
  for (const [value, message] of cases) t.is(refusal(value), message)
  t.is(refusal({ rate: 5 }), 'accepted')
})

test('parameters round-trip, one per line', async (t) => {
  const any = fc.record({
    on: fc.boolean(),
    rate: fc.integer({ min: 1, max: 100 }),
    share: fc.double({ min: 0, max: 1, noNaN: true }).map((share) => share + 0),
    name: fc.stringMatching(/^[a-z"\\]{0,8}$/),
    mode: fc.constantFrom('fast', 'safe'),
    peers: fc.array(fc.stringMatching(/^[a-z]{0,8}$/), { maxLength: 2 })
  })
  await fc.assert(
    fc.property(any, (value) => {
      const values = decodeParams(json(value), params)
      const bytes = encodeParams(values)
      if (toText(bytes).split('\n').length !== params.size + 3) throw new Error('lines')
      if (changedParams(values, decodeParams(bytes, params)).length > 0) throw new Error('changed')
    })
  )
  t.is(toText(encodeParams(new Map())), '{}\n')
})

test('a release without values has the defaults, and needs one for each parameter', async (t) => {
  t.alike([...decodeParams(null, otaOf({ mode: schema.mode }).params)], [['mode', 'safe']])
  await t.exception(() => decodeParams(null, otaOf({ name: { type: 'text' } }).params), /name/)
})

test('the restart scope is the widest among the changed parameters', (t) => {
  t.is(restartFor(params, []), 'nothing')
  t.is(restartFor(params, ['on', 'rate']), 'nothing')
  t.alike(restartFor(params, ['on', 'share', 'mode']), ['mesh', 'disk'])
  t.is(restartFor(params, ['on', 'name']), 'all', 'defaults to a full restart')
  t.is(restartFor(params, ['gone']), 'all')
})

test('two releases of one program differ in labels alone', (t) => {
  t.ok(sameProgram(otaOf(schema), otaOf(schema, { version: '2.0.0' })))
  t.ok(sameProgram(otaOf(schema), otaOf(schema, { handover: { warm: 60 } })))
  t.absent(sameProgram(otaOf(schema), otaOf(schema, { env: { MODE: 'edge' } })))
  t.absent(sameProgram(otaOf(schema), otaOf({ rate: schema.rate })))
})
