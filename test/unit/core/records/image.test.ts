/** `image.json`, and the parts of `ota.json` that describe an image. */
import test from 'brittle'
import { fromChars, fromText, toText } from '../../../../lib/core/base/bytes.ts'
import {
  checkImageFiles,
  decodeImageMetadata,
  encodeImageMetadata
} from '../../../../lib/core/records/image/metadata.ts'
import { imageSettings } from '../../../../lib/core/records/image/settings.ts'
import type { ImageConfig, ImageMetadata } from '../../../../lib/core/records/image/types.ts'
import { isDataRelease } from '../../../../lib/core/records/ota-json/data-release.ts'
import { decode, minimal } from '../../../support/core/records/ota-json-samples.ts'
import { missingPermissions } from '../../../../lib/core/records/image/isolation.ts'

const config: ImageConfig = {
  entrypoint: ['/entry'],
  cmd: ['serve'],
  env: ['PATH=/bin', 'A=b=c'],
  workdir: '',
  user: 'app',
  stopSignal: 'SIGQUIT',
  volumes: ['/data/cache']
}
const inode = { uid: 0, gid: 0, mtime: 100 }
const odd = fromChars('etc/a:%\n\xff')
const metadata: ImageMetadata = {
  config,
  entries: [
    { tag: 'folder', path: fromText(''), ...inode, mode: 0o755 },
    { tag: 'folder', path: fromText('etc'), ...inode, mode: 0o1777 },
    { tag: 'file', path: odd, uid: 33, gid: 4, mtime: 7, mode: 0o40, storedAs: '%a' },
    { tag: 'file', path: fromText('etc/b'), ...inode, mode: 0o644, storedAs: null },
    { tag: 'hardlink', path: fromText('h'), target: odd },
    { tag: 'symlink', path: fromText('l'), ...inode, target: fromText('/etc') }
  ]
}

test('the stored form is fixed, and decodes to what was encoded', (t) => {
  const bytes = encodeImageMetadata(metadata)
  t.alike(decodeImageMetadata(bytes), metadata)
  t.alike(toText(bytes).split('\n'), [
    `{"v":1,"config":${JSON.stringify(config)},"entries":[`,
    '["d","",0,0,100,"755"],',
    '["d","etc",0,0,0,"1777"],',
    '["f","etc/a:%25%0A%FF",33,4,-93,"040","%a"],',
    '["f","etc/b",0,0,93,"644"],',
    '["h","h","etc/a:%25%0A%FF"],',
    '["l","l",0,0,0,"/etc"]',
    ']}',
    ''
  ])
})

const folder = (path: string): unknown[] => ['d', path, 0, 0, 0, '755']
const file = (path: string, ...rest: string[]): unknown[] => ['f', path, 0, 0, 0, '644', ...rest]
const link = (path: string, target: string): unknown[] => ['l', path, 0, 0, 0, target]
const read = (entries: unknown[][], changed = {}): unknown =>
  decodeImageMetadata(
    fromText(JSON.stringify({ v: 1, config: { ...config, ...changed }, entries }))
  )

test('no entry leaves the root, passes through a link or is set-id', (t) => {
  const refused: Record<string, unknown[][]> = {
    'a parent': [folder('..')],
    'an escaped parent': [folder('%2E%2E')],
    'a path through a parent': [folder('a'), file('a/../b')],
    'an absolute path': [file('/a')],
    'a final slash': [folder('a'), folder('a/')],
    'a NUL': [file('a%00')],
    'a path through a link': [link('a', '/etc'), file('a/b')],
    'an escaped slash': [link('a', '/etc'), file('a%2Fb')],
    'a link that replaces a folder': [folder('a'), link('%61', '/etc')],
    'a missing parent': [file('a/b')],
    'a hard link to the host': [['h', 'a', '/etc/shadow']],
    'a hard link to a link': [link('a', '/etc/shadow'), ['h', 'b', 'a']],
    'an empty link': [link('a', '')],
    'a stored name with a path': [file('a', '%/../b')],
    'a stored name that is a link': [link('%25a', '/etc/shadow'), file('b', '%a')],
    'a stored name used twice': [file('a', '%a'), file('b', '%a')],
    'a long name': [file('a'.repeat(256))],
    'a set-id file': [['f', 'a', 0, 0, 0, '4755']],
    'a negative time': [['f', 'a', 0, 0, -1, '755']],
    'a device': [['c', 'a', 0, 0, 0, '666']]
  }
  t.ok(read([folder(''), file('a')]))
  for (const [name, rows] of Object.entries(refused)) {
    void t.exception(() => read([folder(''), ...rows]), /image\.json/, name)
  }
  void t.exception(() => read([link('', '/')]), /not the root/)
  void t.exception(() => read([folder('')], { volumes: ['/a/../..'] }), /volumes/)
})

test('the release holds exactly the listed files', (t) => {
  const tree = ['ota.json', 'rootfs/%a', 'rootfs/etc/b'].map((path) => ({
    tag: 'file' as const,
    path
  }))
  void t.execution(() => checkImageFiles(metadata, tree))
  void t.exception(() => checkImageFiles(metadata, tree.slice(0, 2)), /missing/)
  for (const path of ['rootfs', 'rootfs/etc', 'rootfs/etc/b']) {
    void t.exception(
      () => checkImageFiles(metadata, [{ tag: 'link', path }, ...tree]),
      /not a listed/
    )
  }
})

const image = { ota: 1, name: 'web', image: {}, state: { class: 'external' } }
const settings = (fields: object) => imageSettings(decode({ ...image, ...fields }), config)

test('an image needs no start command', (t) => {
  const ota = decode(image)
  t.absent(isDataRelease(ota))
  t.alike(imageSettings(ota, config), {
    entrypoint: ['/entry'],
    argv: ['/entry', 'serve'],
    env: { PATH: '/bin', A: 'b=c' },
    user: 'app',
    workdir: '/',
    stopSignal: 'SIGQUIT',
    volumes: ['/data/cache']
  })
})

test('ota.json overrides the image', (t) => {
  const start = ['/bin/sh', '-c', 'echo ${HOME}']
  t.alike(settings({ start }).argv, ['/entry', ...start])
  t.alike(settings({ image: { entrypoint: ['/other'] } }).argv, ['/other'])
  t.alike(settings({ image: { volumes: ['/data/', '/logs'] } }).volumes, ['/data', '/logs'])
  t.alike(settings({ state: { class: 'none' } }).volumes, ['/data/cache'])
  t.is(settings({ stop: { signal: 'SIGTERM' } }).stopSignal, 'SIGTERM')
  t.is(settings({ env: { A: 'x' } }).env['A'], 'x')
})

test("an isolated image asks for what goes beyond Docker's defaults", (t) => {
  const asked = {
    capabilities: ['cap_net_admin', 'NET_RAW'],
    devices: ['/dev/fuse'],
    mounts: ['/srv/a/:/a', '/srv/b:/b:ro']
  }
  const isolation = decode({ ...image, image: { isolated: true, ...asked } }).image?.isolation
  const missing = (...allowed: string[]) => isolation && missingPermissions(isolation, allowed)
  t.alike(missing(), ['NET_ADMIN', '/dev/fuse', '/srv/a', '/srv/b:ro'])
  t.alike(missing('NET_ADMIN', '/dev/fuse', '/srv', '/srv/a:ro', '/srv/b'), ['/srv/a'])
})

test('settings that cannot work are refused', (t) => {
  const listen = [{ name: 'http', default: '0.0.0.0:80', containerPort: 80 }]
  t.is(decode({ ...image, listen }).handover.proxy, 'bytes')
  const refused: [object, RegExp][] = [
    [{ ...minimal, listen }, /needs "image"/],
    [{ ...image, listen, handover: { proxy: 'off' } }, /needs a proxy/],
    [{ ...image, listen, level: 1 }, /needs level 0/],
    [{ ...image, listen: [...listen, { name: 'b', default: '0.0.0.0:81' }] }, /every entry/],
    [{ ...image, persist: {} }, /cannot be used with an image/],
    [{ ...image, image: 'nginx' }, /expected an object/],
    [{ ...image, image: { volumes: ['/a'] }, state: { class: 'none' } }, /class none/],
    [{ ...image, image: { hostPorts: [5432] } }, /needs "isolated"/],
    [
      { ...image, image: { isolated: true }, listen: [{ name: 'a', default: '0.0.0.0:81' }] },
      /needs containerPort/
    ],
    [{ ...image, listen, env: { PORT: '81' } }, /set by the node/],
    [{ ...image, env: { OTA_MODE: '' } }, /reserved/],
    [{ ...image, env: { 'a=b': '' } }, /invalid variable name/],
    [{ ...minimal, env: { 'a.b': '' } }, /invalid variable name/],
    ...Object.entries({
      capabilities: ['ALL'],
      devices: ['/etc/shadow', '/dev/../etc'],
      mounts: ['/a', 'a:/a', '/a:/proc/1', '/a/..:/a', '/a:/a:z']
    }).flatMap(([key, values]) =>
      values.map((value): [object, RegExp] => [
        { ...image, image: { isolated: true, [key]: [value] } },
        new RegExp(key)
      ])
    ),
    ...['/', '/proc/1', 'data', '/a/../b', '/host:/data'].map((path): [object, RegExp] => [
      { ...image, image: { volumes: [path] } },
      /image\.volumes/
    ])
  ]
  for (const [fields, message] of refused) void t.exception(() => decode({ ...fields }), message)
})
