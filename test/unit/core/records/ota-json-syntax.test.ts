/** The strict JSON parser behind `ota.json`. */
import test from 'brittle'
import * as fc from 'fast-check'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import { complete, minimal, refusedAt } from '../../../support/core/records/ota-json-samples.ts'

test('ota.json is well formed: no duplicate keys; UTF-8; bounded', (t) => {
  const texts = [
    '',
    '{',
    '{"ota":1,,}',
    '{"ota":1}/*',
    "{'ota':1}",
    '{"ota":01}',
    '{"ota":1,"ota":1}',
    '{"a":"\u0001"}',
    '{"a":"\\x41"}',
    '[1,]',
    'nul',
    '{"ota":1e999}',
    '['.repeat(5_000),
    `"${'x'.repeat(70_000)}"`
  ]
  for (const text of texts) t.is(refusedAt(text), '', JSON.stringify(text).slice(0, 40))
  for (const bytes of [
    [0x22, 0xff, 0x22],
    [0x22, 0xc3, 0x28, 0x22]
  ]) {
    try {
      decodeOtaJson(Uint8Array.from(bytes))
      t.fail('invalid UTF-8 was accepted')
    } catch (error) {
      t.ok(isOtaError(error, 'BAD_TREE'))
    }
  }
})

test('the strict parser agrees with JSON.parse', async (t) => {
  const spaced = fc.tuple(fc.json({ maxDepth: 4 }), fc.constantFrom(0, 1, '\t'))
  await fc.assert(
    fc.property(spaced, ([json, indent]) => {
      // The parsers differ only on duplicate keys, which fc.json never generates.
      const text = JSON.stringify(
        { ...minimal, 'x-any': JSON.parse(json) as unknown },
        null,
        indent
      )
      return refusedAt(text) === 'accepted'
    }),
    { numRuns: 200 }
  )
  await fc.assert(
    fc.property(fc.nat(), fc.string({ maxLength: 3 }), (at, noise) => {
      const text = JSON.stringify(complete)
      const from = at % text.length
      const mixed = text.slice(0, from) + noise + text.slice(from + 1)
      let valid = true
      try {
        JSON.parse(mixed)
      } catch {
        valid = false
      }
      return valid || refusedAt(mixed) === ''
    }),
    { numRuns: 300 }
  )
  t.pass('500 texts')
})
