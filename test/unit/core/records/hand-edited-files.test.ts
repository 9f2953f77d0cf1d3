// Encodings and typos in hand-edited files.
import test from 'brittle'
import * as fc from 'fast-check'
import { fromText, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { decodeUserText } from '../../../../lib/core/base/user-text.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import { decodeParams } from '../../../../lib/core/records/ota-json/params.ts'

function utf16(text: string, order: 'little' | 'big'): Bytes {
  const bytes = new Uint8Array(text.length * 2)
  const view = new DataView(bytes.buffer)
  for (let at = 0; at < text.length; at++) {
    view.setUint16(at * 2, text.charCodeAt(at), order === 'little')
  }
  return bytes
}

const savedAs: readonly ((text: string) => Bytes)[] = [
  fromText,
  (text) => fromText(`\ufeff${text}`),
  (text) => utf16(`\ufeff${text}`, 'little'),
  (text) => utf16(`\ufeff${text}`, 'big')
]
const unmarked = [(text: string) => utf16(text, 'little'), (text: string) => utf16(text, 'big')]

test('text decodes the same in every supported encoding and line ending', async (t) => {
  const texts = fc.string({ unit: 'grapheme', maxLength: 40 }).map((text) => `k = ${text}`)
  const lineEnds = fc.constantFrom('\n', '\r\n', '\r')
  await fc.assert(
    fc.property(texts, lineEnds, fc.constantFrom(...savedAs), (text, end, save) => {
      const plain = text.replaceAll(/\r\n?/g, '\n')
      return decodeUserText(save(plain.replaceAll('\n', end))) === plain
    })
  )
  const latin = new Uint8Array(Buffer.from('a = 1\nb = "Caf\u00e9"\n', 'latin1'))
  t.alike(decodeUserText(latin), {
    line: 2,
    column: null,
    reason: 'is not UTF-8',
    hint: 'save the file as UTF-8'
  })
  for (const save of unmarked) t.is(typeof decodeUserText(save('a = 1')), 'object', 'refused')
})

function refused(bytes: Bytes): string {
  try {
    decodeOtaJson(bytes)
  } catch (error) {
    if (isOtaError(error, 'BAD_TREE')) return `${error.message} | ${error.hint}`
    throw error
  }
  return 'accepted'
}

const minimal = '{ "ota": 1, "name": "a",\n"start": ["a"], "state": { "class": "none" }'

test('ota.json and params.json read the same in every encoding', (t) => {
  const text = `${minimal}, "version": "Caf\u00e9 \ufffd", "params": { "a": { "type": "text" } } }`
  const expected = decodeOtaJson(fromText(text))
  for (const save of [...savedAs, ...unmarked]) {
    t.alike(decodeOtaJson(save(text.replaceAll('\n', '\r\n'))), expected)
    t.is(decodeParams(save('{ "a": "\u00e9" }'), expected.params).get('a'), '\u00e9')
  }
  t.ok(refused(utf16(text, 'little').subarray(0, -1)).includes('is not UTF-8'), 'half a character')
  t.ok(refused(fromText(`\ufeff\ufeff${text}`)).includes('U+FEFF'), 'a second mark')
})

test('syntax errors give the position, the token and a hint', (t) => {
  const typos: readonly (readonly [input: string, message: string])[] = [
    [', \u201cversion": "1" }', 'unexpected \u201c | \u201c is a typographic quote'],
    [", 'version': '1' }", "unexpected ' | use double quotes instead"],
    [', version: "1" }', 'unexpected version | put strings and keys in double quotes'],
    [',\u00a0"version": "1" }', 'unexpected U+00A0 | U+00A0 is invisible'],
    [', "version"\uff1a "1" }', 'unexpected \uff1a | \uff1a is a full-width character: write :'],
    [', "version": "a\tb" }', 'unexpected " | a string cannot span lines'],
    [', "version": "C:\\dir" }', 'unexpected " | write a backslash as \\\\'],
    [', "x-a": [1,,] }', 'expected a value, got ,'],
    [' /* open }', 'unexpected /* | the comment has no closing */'],
    [' } # the end', 'unexpected # | JSON has no comments'],
    [' "version": "1" }', 'expected ",", got " | a comma or a colon is missing before it'],
    [', "startTimeout": 1,5 }', 'got 5 | write numbers as 90, 0.5 or 1e6'],
    [', "x-a": True }', 'unexpected True | write true, false or null in lower case'],
    [', "x-a": NaN }', 'unexpected NaN | JSON has no such value'],
    ['', 'expected "}", got the end of the file | the file is empty, or its end was cut off']
  ]
  for (const [typo, expected] of typos) {
    const all = refused(fromText(minimal + typo))
    t.ok(/^ota\.json: line 2, column \d+: /.test(all) && all.includes(expected), all)
  }
  t.ok(refused(fromText('```json\n{}\n```')).includes('delete the lines with ```'))
  const hidden = refused(fromText(`${minimal}, "level": "1\u200b" }`))
  t.ok(hidden.includes('got "1<U+200B>"'), hidden)
})
