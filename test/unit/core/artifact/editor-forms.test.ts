// `ota.json` may have comments, trailing commas and `$schema`, and is published without them.
import test from 'brittle'
import { plainOtaJson } from '../../../../lib/core/artifact/plain-ota-json.ts'
import { fromText, toText } from '../../../../lib/core/base/bytes.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'

const value = {
  ota: 1,
  name: 'a',
  env: { URL: 'http://a.test/*b*/', LIST: '[1,]', QUOTE: '"// \\' },
  'x-a': { $schema: 'kept', b: ['$schema'] }
}
const fields = JSON.stringify(value).slice(1, -1)
const schema = '"$schema": "https://a.test/ota.schema.json"'

test('each form is accepted and removed', (t) => {
  const forms = [
    `{${schema},${fields}}`,
    `{${fields}, ${schema}}`,
    `{${fields}, ${schema}, /* a */ }`,
    `{"$schema" /* a */ :\n"a" // b\n,${fields}}`,
    `// it's a "quote\r\n{${fields},\r\n}\r\n// the end`,
    `// é\r{/**/${fields.replace('["$schema"]', '["$schema", // a\n]')}/* // \n **/}`
  ]
  for (const text of forms) {
    const marked = `\ufeff${text}`
    for (const bytes of [fromText(text), fromText(marked), Buffer.from(marked, 'utf16le')]) {
      t.alike(decodeOtaJson(bytes), decodeOtaJson(fromText(`{${fields}}`)))
      t.alike(JSON.parse(toText(plainOtaJson(bytes))), value, text)
    }
  }
})

const withReadings = (read: string, rest = '"ota": 1'): Uint8Array =>
  fromText(
    `{${rest}, "name": "a", "x-a": {"progress": 1}, "start": ["a", "progress"], "metrics": {"read": {${read}}}}`
  )
const height = '"gauge": ["a", "\\"progress\\":"], "bad": "down"'

const read = (key: string): string =>
  `"progress": {${height}, "${key}" : true, "x-b": {"progress": 1}}, "x-c": {"progress": 1}, "n": {"${key}": false, ${height}}`

test('"progress" is published under a name that older nodes ignore, and nothing else is renamed', (t) => {
  for (const rest of ['"ota": 1, "state": {"class": "none"}', '"health": "/" /* the short form */'])
    for (const key of ['progress', 'progres\\u0073']) {
      const published = plainOtaJson(withReadings(read(key), rest))
      const expected = plainOtaJson(withReadings(read('x-upswell-progress'), rest))
      t.is(toText(published), toText(expected))
      t.is(plainOtaJson(published), published)
      t.alike(
        decodeOtaJson(published).metrics?.read.map(({ progress }) => progress),
        [true, false]
      )
    }
})

test('only a reading that can keep rising is declared as progress', async (t) => {
  for (const [reading, error] of [
    ['"gauge": ["a"], "progress": true', /progress: needs "bad": "down"/],
    ['"gauge": ["a"], "bad": "up", "progress": true', /needs "bad": "down"/],
    ['"counter": ["a"], "per": ["b"], "bad": "down", "progress": true', /without "per"/],
    [`${height}, "progress": "yes"`, /expected true or false/],
    [`${height}, "progress": true, "x-upswell-progress": true`, /cannot be combined/]
  ] as const)
    await t.exception(() => decodeOtaJson(withReadings(`"h": {${reading}}`)), error)
})

test('requires.installer is published under a key that older versions ignore', async (t) => {
  const keys = ['"installer"', '"x-upswell-installer"', '"installer": "1", "x-upswell-installer"']
  const [plain, renamed, both] = keys.map((key) =>
    fromText(`{${fields}, "requires": {${key}: "2.1"}, "x-other": {"installer": 1}}`)
  )
  t.is(toText(plainOtaJson(plain!)), toText(renamed!))
  t.is(decodeOtaJson(renamed!).requires.installer, '2.1')
  await t.exception(() => decodeOtaJson(both!), /cannot be combined/)
})

test('a file without them keeps its bytes, and so its digest', (t) => {
  for (const text of [`{${fields}}`, `\ufeff{ \r\n\r\n${fields}}  `]) {
    const bytes = fromText(text)
    t.is(plainOtaJson(bytes), bytes)
  }
})

test('an error has its position in the original text', async (t) => {
  const bytes = fromText(`/* a\n b */ {\n /* c */ oops }`)
  t.is(plainOtaJson(bytes), bytes)
  await t.exception(() => decodeOtaJson(bytes), /line 3, column 10/)
  for (const text of [
    '{,}',
    `{${fields},,}`,
    `{${fields}, "x-b": [,]}`,
    `{${fields}, "x-b": 1/**/2}`
  ])
    await t.exception(() => decodeOtaJson(fromText(text)), /expected/, text)
})
