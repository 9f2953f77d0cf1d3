// The short form of ota.json, and the full text that a release carries in its place.
import test from 'brittle'
import { expandedOtaJson, plainOtaJson } from '../../../../lib/core/artifact/plain-ota-json.ts'
import { fromText, toText } from '../../../../lib/core/base/bytes.ts'
import { attempt, isOtaError } from '../../../../lib/core/base/errors.ts'
import { otaJsonBytesMax } from '../../../../lib/core/base/limits.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'

const short = { name: 'shop', start: ['node', 'server.js'], health: '/up' }
const bytesOf = (fields: object) =>
  fromText(JSON.stringify({ ...short, ...fields }).replace('\u007f', '\\u007f'))
const isDefault = (handover: object) => decodeOtaJson(bytesOf({ handover })).handover.isDefault
const entry = { name: 'main', default: '0.0.0.0:80' }

/** Each addition, with the class and proxy of the handover that it leads to. */
const additions: readonly (readonly [object, string])[] = [
  [{}, 'overlap hold'],
  [{ ota: 1, $schema: 'a', version: '1' }, 'overlap hold'],
  [{ listen: '[::]:80' }, 'overlap hold'],
  [{ listen: [entry] }, 'overlap hold'],
  [{ listen: [{ ...entry, proxyProtocol: 'v2' }] }, 'overlap bytes'],
  [{ level: 1 }, 'overlap off'],
  [{ handover: { proxy: 'bytes', warm: 1 } }, 'overlap bytes'],
  [{ handover: { class: 'exclusive' } }, 'exclusive hold'],
  [{ persist: { files: ['a.db'] } }, 'exclusive hold'],
  [{ persist: { folders: ['a'] }, state: { class: 'external', shared: true } }, 'overlap hold'],
  [{ state: { class: 'append-only' } }, 'exclusive hold'],
  [{ state: { class: 'snapshot' }, check: { run: ['a'] } }, 'exclusive hold'],
  [{ start: ['a', '--data={state}/a'] }, 'exclusive hold'],
  [{ env: { DATA: '{state}' } }, 'exclusive hold'],
  [{ processes: { worker: { start: ['sh', '-c', 'a $OTA_STATE_DIR'] } } }, 'exclusive hold'],
  [{ env: { DATA: '{state}' }, handover: { class: 'overlap' } }, 'overlap hold'],
  [{ env: { DATA: '{state}' }, state: { class: 'external', shared: true } }, 'overlap hold'],
  [{ 'x-note': '{state}' }, 'overlap hold'],
  [{ start: undefined, image: {} }, 'overlap hold'],
  [{ image: { volumes: ['/data'] }, listen: [{ ...entry, containerPort: 80 }] }, 'exclusive hold'],
  [{ processes: { worker: { start: ['a'] } }, env: { A: 'é "\\' } }, 'overlap hold'],
  [{ 'x-note': ['\u007f\n', null, 1e21, {}] }, 'overlap hold']
]

test('the published text of the short form never changes, since builders reproduce it', (t) => {
  const full = `{
  "ota": 1,
  "name": "shop",
  "start": ["node", "server.js"],
  "health": {"probe": {"http": "http:/up"}},
  "listen": [{"name": "http", "default": "127.0.0.1:8080"}],
  "handover": {"class": "overlap", "x-upswell-default": "overlap", "proxy": "hold"},
  "state": {"class": "external"}
}
`
  const edited = `\ufeff// note\r\n${JSON.stringify(short, null, 4).replace(/\n}/, ',}')}`
  for (const bytes of [bytesOf({}), fromText(edited), Buffer.from(edited, 'utf16le')])
    t.is(toText(plainOtaJson(bytes)), full)
  const unmarked = full.replace(' "x-upswell-default": "overlap",', '')
  t.is(expandedOtaJson(bytesOf({}), { isUnmarked: true }), unmarked, 'as before 0.34.0')
  t.is(expandedOtaJson(bytesOf({}), { hasVolumes: true }), full.replaceAll('overlap', 'exclusive'))
})

test('only a class that the author has not chosen is marked', (t) => {
  t.ok(isDefault({ warm: 1 }) && isDefault({ class: 'overlap', 'x-upswell-default': 'overlap' }))
  t.absent(isDefault({ class: 'overlap' }))
  t.absent(
    isDefault({ class: 'overlap', 'x-upswell-default': 'exclusive' }),
    'an edited suggestion'
  )
})

test('a release carries the full form, which means the same and is packed unchanged', (t) => {
  for (const [fields, expected] of additions) {
    const ota = decodeOtaJson(bytesOf(fields))
    t.is(`${ota.handover.class} ${ota.handover.proxy}`, expected, JSON.stringify(fields))
    const published = plainOtaJson(bytesOf(fields))
    const file = JSON.parse(toText(published)) as Record<string, unknown>
    t.ok(file['ota'] === 1 && Array.isArray(file['listen']) && !('$schema' in file))
    t.alike(file['health'], { probe: { http: `${ota.listen[0]?.name}:/up` } })
    t.alike(decodeOtaJson(published), ota)
    t.is(plainOtaJson(published), published)
  }
})

test('a file without a health path keeps its meaning and its errors', (t) => {
  const full = bytesOf({ ota: 1, health: undefined, state: { class: 'none' } })
  const { listen, handover } = decodeOtaJson(full)
  t.alike([listen, handover.class, handover.proxy], [[], 'exclusive', 'off'])
  t.is(plainOtaJson(full), full)
  const room = otaJsonBytesMax - bytesOf({ 'x-a': '' }).byteLength
  for (const [fields, message] of [
    [{ health: undefined }, 'health: is missing, and the short form needs it'],
    [{ health: undefined, state: { class: 'none' } }, 'ota: is missing'],
    [{ health: 'up' }, 'health: expected an object, or a path that begins with "/"'],
    [{ start: undefined }, 'start: is missing'],
    [{ ota: 2 }, 'ota: expected one of 1'],
    [{ listen: 8080 }, 'listen: expected a list'],
    [{ listen: 'shop' }, 'expected HOST:PORT'],
    [{ handover: null }, 'handover: expected an object'],
    [{ 'x-a': 'a'.repeat(room) }, `at most ${otaJsonBytesMax} bytes`]
  ] as const) {
    const bytes = bytesOf(fields)
    const error = attempt(() => decodeOtaJson(bytes))
    t.ok(isOtaError(error, 'BAD_TREE') && error.message.includes(message), message)
    t.is(plainOtaJson(bytes), bytes)
  }
})
