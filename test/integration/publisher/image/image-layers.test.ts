/** What the layers of an image become in a release. */
import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { encodeManifest } from '../../../../lib/core/artifact/manifest.ts'
import { scanTree } from '../../../../lib/core/artifact/scan.ts'
import { toChars } from '../../../../lib/core/base/bytes.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { packWithCache } from '../../../../lib/publisher/pack/pack-work.ts'
import { stageImage } from '../../../../lib/publisher/image/input.ts'
import { openContext } from '../../../../lib/publisher/open-context.ts'
import {
  checkImageFiles,
  decodeImageMetadata
} from '../../../../lib/core/records/image/metadata.ts'
import {
  imageOtaJson,
  layoutOf,
  tarOf,
  writeFolder,
  type Member
} from '../../../support/host/images/synthetic.ts'

const out = { progress: noop, detail: noop, warn: noop, note: noop, id: String }
const operation = { signal: new AbortController().signal, timeoutMs: null, dryRun: false, out }

/** `paths` gives a file's content, a link's target after `->` or `=>`, or `/` for a folder. */
async function flatten(t: TestContext, ...parts: readonly (readonly Member[] | Buffer)[]) {
  const top = await t.tmp()
  const layers = parts.map((part) => (Buffer.isBuffer(part) ? part : tarOf(part)))
  const input = writeFolder(join(top, 'image'), layoutOf({ layers }))
  fs.writeFileSync(join(top, 'ota.json'), JSON.stringify(imageOtaJson))
  const publisher = openContext(join(top, 'home'), {})
  const { folder, dropped } = (await stageImage(operation, publisher, {
    input,
    platform: null,
    changes: []
  }))![0]!
  const metadata = decodeImageMetadata(fs.readFileSync(join(folder, 'image.json')))
  const manifest = await scanTree(publisher.disk, folder)
  encodeManifest(manifest, 'win32-x64')
  const packed = await packWithCache(publisher, { folder, platform: '' }, { dryRun: true })
  t.alike(packed.manifest, manifest, 'the layers know the hashes of their files')
  checkImageFiles(metadata, manifest.entries)
  const entries = new Map(metadata.entries.map((entry) => [toChars(entry.path), entry]))
  const described = [...entries].slice(1).map(([path, entry]) => {
    if (entry.tag === 'folder') return [path, '/']
    if (entry.tag !== 'file')
      return [path, `${entry.tag === 'symlink' ? '->' : '=>'} ${toChars(entry.target)}`]
    return [path, fs.readFileSync(join(folder, 'rootfs', entry.storedAs ?? path), 'latin1')]
  })
  return { paths: Object.fromEntries(described) as Record<string, string>, entries, dropped }
}

const named = (...names: string[]): Member[] =>
  names.map((name) => ({ name, text: name.endsWith('/') ? '' : 'x' }))

test('whiteouts hide only what lower layers wrote, in any order', async (t) => {
  const { paths } = await flatten(
    t,
    named(
      'gone',
      'tree/a/b',
      'opaque/old',
      'opaque/sub/old',
      'again/old',
      'file',
      'folder/old',
      'kept/old'
    ),
    named(
      '.wh.gone',
      '.wh.tree',
      '.wh.absent',
      'absent/.wh.a',
      'opaque/sub/new',
      'opaque/.wh..wh..opq',
      'opaque/late',
      'again/new',
      '.wh.again',
      'file/',
      'folder',
      'kept/',
      '.wh..wh.plnk/1'
    )
  )
  t.alike(Object.keys(paths), [
    'again',
    'again/new',
    'file',
    'folder',
    'kept',
    'kept/old',
    'opaque',
    'opaque/late',
    'opaque/sub',
    'opaque/sub/new'
  ])
  t.alike([paths['file'], paths['folder']], ['/', 'x'])
})

test('entries follow the links of lower layers, but never out of the root', async (t) => {
  const outside = await t.tmp()
  const links = {
    lib: 'usr/lib',
    run: '/var/run',
    up: '../../..',
    host: outside,
    bin: 'usr/bin',
    last: 'usr/bin/sh'
  }
  const { paths } = await flatten(
    t,
    [
      ...named('usr/lib/old', 'usr/bin/sh'),
      ...Object.entries(links).map(([name, symlink]) => ({ name, symlink }))
    ],
    [
      ...named(
        'lib/new',
        'lib/.wh.old',
        'run/pid',
        'up/a',
        'host/b',
        '../../c',
        '/d',
        'bin/',
        'bin/.wh..wh..opq'
      ),
      { name: 'last', text: 'own' }
    ]
  )
  const files = Object.keys(paths).filter((path) => paths[path] === 'x')
  t.alike(
    files,
    ['a', 'c', 'd', `${outside.slice(1)}/b`, 'usr/bin/sh', 'usr/lib/new', 'var/run/pid'].toSorted()
  )
  t.alike(
    [paths['lib'], paths['run'], paths['bin'], paths['last']],
    ['-> usr/lib', '-> /var/run', '/', 'own']
  )
  t.alike(fs.readdirSync(outside), [])
})

test('hard links keep their content when the first name changes', async (t) => {
  const { paths } = await flatten(
    t,
    [
      { name: 'z', text: 'one' },
      { name: 'a', hardlink: './z' },
      { name: 'm', hardlink: '/a' },
      { name: 's', symlink: 'z' }
    ],
    [
      { name: 'n', hardlink: 'z' },
      { name: 'z', text: 'two' },
      { name: '.wh.a' },
      { name: 't', hardlink: 's' }
    ]
  )
  t.alike(paths, { m: 'one', n: '=> m', s: '-> z', t: '-> z', z: 'two' })
})

test('any name survives', async (t) => {
  const deep = 'd/'.repeat(70)
  const names = [
    'libc6:amd64.list',
    'a\\b',
    'new\nline',
    '\xff\xfe',
    '\xfe\xff',
    'e\xcc\x81',
    '\xc3\xa9',
    'README',
    'readme',
    'Dir/a',
    'dir/a',
    'con',
    'aux.c/x',
    'dot.',
    'space ',
    '[',
    'a*?',
    '%41',
    ':'.repeat(255),
    `${'p'.repeat(255)}/${'q'.repeat(255)}/r`,
    `${deep}f`,
    '.git/HEAD',
    '.otaignore',
    '._x',
    '__proto__'
  ]
  const { paths, entries } = await flatten(t, [
    ...names.map((name) => ({ name, text: Buffer.from(name, 'latin1') })),
    { name: 'em:pty/' }
  ])
  t.alike(
    names.filter((name) => paths[name] !== name),
    []
  )
  t.is(paths['em:pty'], '/')
  const stored = entries.get('a\\b')!
  const taken = stored.tag === 'file' ? stored.storedAs! : ''
  const again = await flatten(t, [
    { name: 'a\\b', text: 'one' },
    { name: taken, text: 'two' }
  ])
  t.alike(
    again.paths,
    { [taken]: 'two', 'a\\b': 'one' },
    'also the name under which another is stored'
  )
})

test('owners, modes and times are kept, and privileges are reported', async (t) => {
  const { entries, dropped } = await flatten(
    t,
    [
      { name: 'secret/', mode: 0o1000, uid: 999, mtime: 5 },
      {
        name: 'secret/key',
        mode: 0,
        pax: { uid: '4000000000', mtime: '1700000000.9', 'SCHILY.xattr.user.a': 'b' }
      },
      { name: 'su', mode: 0o6755 },
      {
        name: 'ping',
        pax: {
          'SCHILY.xattr.security.capability': '\x01\0\n',
          'SCHILY.xattr.security.selinux': 'a'
        }
      },
      { name: 'null', flag: '3' },
      { name: 'fifo', flag: '6' },
      { name: 'removed', mode: 0o4755 }
    ],
    named('.wh.removed', 'secret/more')
  )
  const inodes = ['secret', 'secret/key', 'su']
    .map((path) => entries.get(path)!)
    .map((entry) => 'mode' in entry && [entry.mode, entry.uid, entry.gid, entry.mtime])
  t.alike(inodes, [
    [0o1000, 999, 999, 5],
    [0, 4_000_000_000, 0, 1_700_000_000],
    [0o755, 0, 0, 1_000]
  ])
  t.alike(dropped, {
    setId: ['/su'],
    devices: ['/fifo', '/null'],
    capabilities: ['/ping'],
    attributes: ['/secret/key']
  })
  t.absent(entries.has('null'))
})

test('long names and sparse files in the formats of GNU tar and bsdtar', async (t) => {
  const folder = await t.tmp()
  const long = `${'d'.repeat(120)}/${'f'.repeat(90)}`
  fs.mkdirSync(join(folder, 'd'.repeat(120)))
  const file = fs.openSync(join(folder, long), 'w')
  for (let i = 1; i <= 60; i += 1) fs.writeSync(file, `part ${i}`, i * 16_384)
  fs.ftruncateSync(file, 2_200_000)
  fs.closeSync(file)
  fs.symlinkSync(`/${long}`, join(folder, 'link'))
  const content = fs.readFileSync(join(folder, long), 'latin1')
  const commands = [
    ['tar', '--format=ustar', '--exclude=link', '--no-recursion', long],
    ['tar', '-S', '--format=gnu', long, 'link'],
    ...['0.0', '0.1', '1.0'].map((version) => [
      'tar',
      '--format=pax',
      `--sparse-version=${version}`,
      long,
      'link'
    ]),
    ['bsdtar', '--format=pax', long, 'link']
  ]
  for (const [program = '', ...args] of commands) {
    const { paths } = await flatten(
      t,
      execFileSync(program, ['-cf', '-', ...args], { cwd: folder, maxBuffer: 2 ** 24 })
    )
    t.ok(paths[long] === content, `${program} ${args.slice(0, 2).join(' ')}`)
    t.is(paths['link'], args.includes('link') ? `-> /${long}` : undefined)
  }
})

test('a layer that no runtime would accept is refused', async (t) => {
  const whole = tarOf([{ name: 'a', text: 'x'.repeat(2_000) }])
  const huge = { 'GNU.sparse.size': `${2 ** 40}`, 'GNU.sparse.map': '0,1' }
  const refused: [readonly Member[] | Buffer, RegExp][] = [
    [
      [{ name: 'a', hardlink: '../../etc/passwd' }],
      /layer 1 of 1: \/a is a hard link to \/etc\/passwd/
    ],
    [[{ name: 'a/' }, { name: 'b', hardlink: 'a' }], /not a file of the image/],
    [[{ name: 'a', symlink: 'a' }, { name: 'a/b' }], /not inside a folder/],
    [named('a', 'a/b'), /not inside a folder/],
    [[{ name: '.', symlink: '/etc' }], /root is not a folder/],
    [[{ name: 'a\0b' }], /NUL/],
    [[{ name: 'a', pax: { uid: '-1' } }], /invalid owner/],
    [[{ name: 'a', pax: { size: '-512' } }], /invalid size/],
    [[{ name: 'lastlog', text: 'x', pax: huge }], /\/lastlog is larger than 1 GiB/],
    [whole.subarray(0, 2_000), /ends too early/],
    [Buffer.alloc(600, 'x'), /header is damaged/]
  ]
  for (const [layer, message] of refused) await t.exception(flatten(t, layer), message)
})

test('a layer that was packed before is not read again', async (t) => {
  const top = await t.tmp()
  fs.writeFileSync(join(top, 'ota.json'), JSON.stringify(imageOtaJson))
  const base = tarOf([{ name: 'large', text: 'x'.repeat(100_000) }])
  const pack = async (home: string, text: string, hasBase = true) => {
    const files = layoutOf({ layers: [base, tarOf([{ name: 'page', text }])] })
    const [, blob] = [...files].find(([, bytes]) => bytes[0] === 0x1f)!
    if (!hasBase) blob.fill(0)
    const input = writeFolder(join(top, `${home}-${text}`), files)
    const publisher = openContext(join(top, home), {})
    const [tree] = (await stageImage(operation, publisher, { input, platform: null, changes: [] }))!
    if (!hasBase) fs.writeFileSync(join(tree!.folder, 'rootfs/large'), 'y'.repeat(100_000))
    return (await packWithCache(publisher, tree!, operation)).core
  }
  await pack('used', 'one')
  t.alike(await pack('used', 'two', false), await pack('new', 'two'))
})

test('no damage to unpacked layers changes a release, or makes it fail', async (t) => {
  const top = await t.tmp()
  fs.writeFileSync(join(top, 'ota.json'), JSON.stringify(imageOtaJson))
  const layers = [tarOf([{ name: 'page', text: 'one', uid: 7 }]), tarOf(named('other'))]
  const input = writeFolder(join(top, 'image'), layoutOf({ layers }))
  const home = join(top, 'home')
  const pack = async () => {
    const publisher = openContext(home, {})
    const [tree] = (await stageImage(operation, publisher, { input, platform: null, changes: [] }))!
    return (await packWithCache(publisher, tree!, operation)).core
  }
  const expected = await pack()
  for (const damage of [
    'echo longer >laid/*/rootfs/page',
    'printf two >laid/*/rootfs/page; rm -r cache',
    'rm laid/*/rootfs/page',
    'chmod +x laid/*/rootfs/page',
    'for f in laid/*; do touch $f/more; done',
    'sed -i s/7/8/ laid/*/image.json',
    'sed -i s/:7,/:8,/ layers/*/list.json',
    'rm -r laid layers/*/0'
  ]) {
    execFileSync('bash', ['-ec', damage], { cwd: home })
    t.alike(await pack(), expected, damage)
  }
})
