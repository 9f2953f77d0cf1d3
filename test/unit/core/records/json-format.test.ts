import test from 'brittle'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import * as json from '../../../../lib/core/records/json-format.ts'

interface Sample {
  readonly internal: number
  readonly labels: Readonly<Record<string, string>>
  readonly extra?: boolean
}

const format = json.object<Sample>(
  {
    internal: ['stored', json.count],
    labels: ['labels', json.withDefault(json.record(json.string), {})],
    extra: ['extra', json.optional(json.boolean)]
  },
  { v: 1 }
)

function failureOf(read: () => unknown): string {
  try {
    read()
  } catch (error) {
    if (isOtaError(error)) return `${error.code} ${error.message}`
    throw error
  }
  return 'no error'
}

test('a format writes only its fields, under their stored names', (t) => {
  const value = { internal: 3, labels: {}, cache: 'not stored' }
  t.is(json.stringify(format, value), '{"v":1,"stored":3,"labels":{}}')
})

test('a format fills in defaults and ignores unknown fields', (t) => {
  t.alike(json.parse(format, '{"v":1,"stored":3,"later":1}', 'x'), { internal: 3, labels: {} })
})

test('a record keeps keys that Object.prototype also has', (t) => {
  const text = '{"v":1,"stored":3,"labels":{"constructor":"a","__proto__":"b"}}'
  t.is(json.stringify(format, json.parse(format, text, 'x')), text)
})

test('invalid content is a coded error that names the field but not its value', (t) => {
  for (const text of ['', '{', 'null', '[]', '{"v":1}', '{"stored":1}', '{"v":1,"stored":-1}']) {
    t.ok(failureOf(() => json.parse(format, text, 'x')).startsWith('JOURNAL_DAMAGED'), text)
  }
  const failure = failureOf(() => json.parse(format, '{"v":1,"stored":"secret"}', 'x'))
  t.ok(failure.includes('"stored"'))
  t.absent(failure.includes('secret'))
  t.ok(failureOf(() => json.rejectNewer('{"v":2}', 'x')).startsWith('JOURNAL_NEWER'))
})

test('a tagged union reads only the fields of its case', (t) => {
  const shape = json.tagged('kind', {
    circle: { radius: json.count },
    label: { text: json.string, size: json.optional(json.count) }
  })
  const label: json.Infer<typeof shape> = { kind: 'label', text: 'a' }
  t.alike(json.validate(shape, { ...label, radius: -1 }), label)
  t.is(json.stringify(shape, label), '{"kind":"label","text":"a"}')
  for (const value of [{ kind: 'circle', text: 'a' }, { kind: 'square' }, [], null]) {
    t.is(json.validate(shape, value), null)
  }
})
