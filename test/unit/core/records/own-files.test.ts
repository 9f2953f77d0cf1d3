/** What `ota.json` leaves to the node about the handover, and its shared folders. */
import test from 'brittle'
import { plainOtaJson } from '../../../../lib/core/artifact/plain-ota-json.ts'
import { fromText, toText } from '../../../../lib/core/base/bytes.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import {
  describeHandover,
  handoverChoice
} from '../../../../lib/core/records/ota-json/own-files.ts'

const persist = { folders: ['media'], files: ['app.db'] }
const bytesOf = (fields: object) =>
  fromText(JSON.stringify({ name: 'shop', start: ['shop'], health: '/up', persist, ...fields }))
const sharing = (...sharedFolders: unknown[]) => bytesOf({ handover: { sharedFolders } })

test('a node chooses only where the author has not, and an overlap is possible', (t) => {
  const unlocated = { class: 'exclusive', 'x-upswell-default': 'exclusive' }
  for (const [fields, tag] of [
    [{}, 'watched'],
    [{ persist: undefined, env: { DB: '{state}/db' } }, 'watched'],
    [{ handover: { class: 'exclusive', sharedFolders: ['media'] } }, 'chosen'],
    [{ handover: { class: 'overlap' } }, 'chosen'],
    [{ state: { class: 'external', shared: true } }, 'chosen'],
    [{ state: { class: 'append-only' } }, 'exclusive'],
    [{ handover: { proxy: 'off' } }, 'exclusive'],
    [{ persist: undefined, handover: unlocated }, 'exclusive']
  ] as const)
    t.is(handoverChoice(decodeOtaJson(bytesOf(fields))).tag, tag, JSON.stringify(fields))
})

test('shared folders are published under a key that older nodes ignore', (t) => {
  const bytes = sharing('./media/', 'media/new', '{state}/up/', '/srv/my shop')
  const ota = decodeOtaJson(bytes)
  t.alike(ota.handover.sharedFolders, ['media', 'media/new', '{state}/up', '/srv/my shop'])
  t.alike(decodeOtaJson(plainOtaJson(bytes)), ota)
  const { handover } = JSON.parse(toText(plainOtaJson(bytes)))
  t.alike(
    Object.keys(handover).filter((key) => !key.startsWith('x-')),
    ['class', 'proxy']
  )
  t.is(handover.class, 'exclusive', 'those nodes stop first')
  t.ok(describeHandover(decodeOtaJson(sharing('media')), [])?.includes('databases or media;'))
})

test('a shared folder that leads to no data is refused', async (t) => {
  for (const [path, message] of [
    ['uploads', /not in persist.folders/],
    ['app.db', /not in persist.folders/],
    ['media-old', /not in persist.folders/],
    ['{state}', /not one folder/],
    ['/', /not one folder/],
    ['{tmp}/a', /not a plain path/],
    ['media/*', /not a plain path/],
    ['/srv/../etc', /has an empty name, "\." or "\.\."/]
  ] as const)
    await t.exception(() => decodeOtaJson(sharing(path)), message, path)
})
