// Archives made by zip, tar, bsdtar and git give the tree of their folder, and write nowhere else.
import { execFileSync } from 'node:child_process'
import { cpSync, readdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import test, { type TestContext } from 'brittle'
import { scanTree } from '../../../../lib/core/artifact/scan.ts'
import { errorMessage } from '../../../../lib/core/base/errors.ts'
import { DAY } from '../../../../lib/core/base/units.ts'
import { markStagedInput } from '../../../../lib/host/builder/staged-inputs.ts'
import { unpackInput } from '../../../../lib/host/builder/unpack-input.ts'
import { disk, prose, writeTree, type TreeSpec } from '../../../support/core/artifact/trees.ts'
import { skipWithout } from '../../../support/programs.ts'

const otaJson = (...start: string[]) =>
  JSON.stringify({
    ota: 1,
    name: 'a',
    ...(start.length > 0 && { start, state: { class: 'none' } })
  })
const app: TreeSpec = {
  'ota.json': otaJson('./bin/run'),
  'bin/run': { exec: '#!/bin/sh\n' },
  'bin/sourced.sh': '#!/bin/sh\n',
  'lib/libx.so': { link: './libx.so.1' },
  'lib/libx.so.1': prose(200_000),
  'caf\u00e9/\u00e9': '',
  accent: { link: 'caf\u00e9' },
  '._own': 'not attributes'
}
const attributes = '\0\x05\x16\x07\0\x02\0\0Mac OS X        '

async function workspace(t: TestContext, spec: TreeSpec = app) {
  const top = await t.tmp()
  await writeTree(join(top, 'site'), spec)
  const env = { PATH: process.env['PATH'], LC_ALL: 'C.UTF-8' }
  const open = (name: string) => unpackInput(disk, join(top, name), join(top, 'staged'))
  return {
    top,
    sh: (script: string) => execFileSync('sh', ['-ec', script], { cwd: top, env, stdio: 'pipe' }),
    treeOf: async (name: string) => await scanTree(disk, await open(name)),
    namesOf: async (name: string) => await disk.list(await open(name)),
    errorOf: (name: string) => open(name).then(() => 'accepted', errorMessage)
  }
}

test('every archive of a folder gives its tree', async (t) => {
  if (skipWithout(t, 'zip', 'bsdtar', 'xz')) return
  const { sh, treeOf } = await workspace(t)
  const expected = await treeOf('site')
  sh(`export GIT_DIR=repo GIT_WORK_TREE=site; git init -q; git add -A
    git -c user.name=a -c user.email=a@example.test commit -qm a`)
  const commands = {
    'flat.zip': 'cd site; zip -qry ../flat.zip .',
    'wrapped.ZIP': 'zip -qryD wrapped.ZIP site',
    'zip64.zip': 'zip -qry -fz -0 zip64.zip site',
    'streamed.zip': 'bsdtar --format zip -cf - site | cat >streamed.zip',
    'bsd.zip': 'bsdtar -acf bsd.zip -C site .',
    'git.zip': 'git --git-dir=repo archive -o git.zip HEAD',
    'git.tar.gz': 'git --git-dir=repo archive --prefix=a-1.0/ -o git.tar.gz HEAD',
    'pax.tar.xz': 'bsdtar --format pax -cJf pax.tar.xz site',
    'deep.tgz': 'mkdir -p out/x; cp -a site out/x; tar -czf deep.tgz out',
    download: 'cp flat.zip download',
    artifact: 'tar -czf artifact site',
    latest: 'ln -s flat.zip latest',
    current: 'ln -s site current'
  }
  for (const [name, command] of Object.entries(commands)) {
    sh(command)
    t.alike(await treeOf(name), expected, name)
  }
})

test('the additions of macOS are undone', async (t) => {
  if (skipWithout(t, 'zip')) return
  const { top, sh, treeOf, errorOf } = await workspace(t)
  const expected = await treeOf('site')
  const decomposed = Object.entries(app).map(([path, entry]) => [path.normalize('NFD'), entry])
  await writeTree(join(top, 'mac/site'), {
    ...(Object.fromEntries(decomposed) as TreeSpec),
    accent: { link: 'cafe\u0301' },
    'bin/._run': attributes
  })
  await writeTree(join(top, 'mac'), { '._site': attributes, '.DS_Store': '' })
  sh(
    'tar --format pax --pax-option LIBARCHIVE.xattr.com.apple.provenance:=AQ -czf mac.tgz -C mac .'
  )
  t.alike(await treeOf('mac.tgz'), expected)
  await writeTree(join(top, 'mac'), { '__MACOSX/site/._ota.json': attributes })
  sh('cd mac; zip -qry ../mac.zip site __MACOSX')
  t.alike(await treeOf('mac.zip'), expected)
  sh('cp -a site/caf* mac/site; tar -cf both.tar mac/site')
  t.ok((await errorOf('both.tar')).includes('two Unicode forms'))
})

/** Writes a zip file and a tar file with members that no folder can hold. */
const craft = `python3 - <<'END'
import io, json, os, tarfile, zipfile
for name, members in json.load(open('cases.json')).items():
    with zipfile.ZipFile(name + '.zip', 'w') as z, tarfile.open(name + '.tar', 'w') as t:
        for path, target in members:
            info = zipfile.ZipInfo(path)
            info.external_attr = (0o120777 if target else 0o100644) << 16
            z.writestr(info, target or 'x')
            entry = tarfile.TarInfo(path)
            if target: entry.type, entry.linkname = tarfile.SYMTYPE, target
            else: entry.size = 1
            t.addfile(entry, io.BytesIO(b'x'))
END`

test('an archive cannot write outside its folder', async (t) => {
  if (skipWithout(t, 'python3')) return
  const { top, sh, errorOf } = await workspace(t)
  const outside = await writeTree(join(top, 'outside'), { kept: 'kept' })
  const cases = {
    parent: [['../../outside/new', '']],
    inner: [['a/../../../outside/new', '']],
    backslash: [['..\\..\\outside\\new', '']],
    absolute: [[`${outside}/new`, '']],
    through: [
      ['a', outside],
      ['a/new', '']
    ],
    relative: [
      ['a', '../../outside'],
      ['a/new', '']
    ],
    overwrite: [
      ['a', `${outside}/kept`],
      ['a', '']
    ],
    chain: [
      ['a', '.'],
      ['a/b', '../../outside'],
      ['b/new', '/']
    ],
    cleanup: [
      ['__MACOSX', outside],
      ['a', outside]
    ]
  }
  writeFileSync(join(top, 'cases.json'), JSON.stringify(cases))
  sh(craft)
  for (const name of Object.keys(cases)) {
    const [zip] = [await errorOf(`${name}.zip`), await errorOf(`${name}.tar`)]
    if (name !== 'cleanup') t.ok(zip.includes('cannot be unpacked'), zip)
    t.alike(
      [readdirSync(outside), readFileSync(join(outside, 'kept'), 'utf8')],
      [['kept'], 'kept'],
      name
    )
  }
  t.absent(readdirSync(join(top, 'staged')).some((name) => name.endsWith('.new')))
})

test('an unreadable archive is refused with its cause', async (t) => {
  if (skipWithout(t, 'zip', 'bsdtar')) return
  const { top, sh, errorOf } = await workspace(t)
  sh(`zip -qry -P secret locked.zip site; zip -qry -0 plain.zip site; head -c 999 plain.zip >cut.zip
    bsdtar --format 7zip -cf a.7z site; echo '<html>' >page.zip`)
  const damaged = readFileSync(join(top, 'plain.zip'))
  damaged[100_000] = 0
  writeFileSync(join(top, 'damaged.zip'), damaged)
  const causes = {
    'locked.zip': 'is encrypted',
    'damaged.zip': 'libx.so.1" is damaged',
    'cut.zip': 'cannot be unpacked',
    'page.zip': 'not a zip file',
    'a.7z': 'is a 7z archive'
  }
  for (const [name, cause] of Object.entries(causes)) {
    const message = await errorOf(name)
    t.ok(message.includes(cause), message)
  }
})

test('the ota.json beside a file decides whether it is unpacked', async (t) => {
  if (skipWithout(t, 'zip')) return
  const { top, sh, namesOf } = await workspace(t, { 'bin/run': { exec: '#!/bin/sh\n' } })
  sh('cd site; zip -qr ../a.zip .; cp ../a.zip ../a.jar; gzip <bin/run >../a.gz')
  const cases: readonly (readonly [string, string[], string])[] = [
    ['a.zip', ['./bin/run'], 'bin'],
    ['a.zip', ['./run'], 'run'],
    ['a.zip', ['python3', '{tree}/a.zip'], 'a.zip'],
    ['a.zip', [], 'a.zip'],
    ['a.gz', [], 'a.gz'],
    ['a.jar', ['java', '-cp', '*', 'Main'], 'a.jar']
  ]
  for (const [name, start, file] of cases) {
    writeFileSync(join(top, 'ota.json'), otaJson(...start))
    t.alike(await namesOf(name), [file, 'ota.json'].toSorted(), `${name} for ${start.join(' ')}`)
  }
})

test('a program is staged under its current name', async (t) => {
  const { top, namesOf } = await workspace(t, { 'ota.json': otaJson('./b'), a: { exec: '' } })
  t.alike(await namesOf('site/a'), ['a', 'ota.json'])
  renameSync(join(top, 'site/a'), join(top, 'site/b'))
  t.alike(await namesOf('site/b'), ['b', 'ota.json'])
  cpSync(join(top, 'site/b'), join(top, 'c-1.0'))
  symlinkSync('../c-1.0', join(top, 'site/c'))
  t.alike(await namesOf('site/c'), ['c', 'ota.json'], 'a link gives its own name')
})

test('damage to an unpacked archive does not reach the next release of it', async (t) => {
  const { sh, treeOf } = await workspace(t, { 'ota.json': otaJson('./b'), b: { exec: 'one' } })
  sh('tar -cf site.tar -C site .')
  const expected = await treeOf('site.tar')
  for (const damage of ['printf two >b', ': >b', 'rm b', 'chmod -x b', 'touch c', 'mkfifo c']) {
    sh(`cd staged/*; ${damage}`)
    t.alike(await treeOf('site.tar'), expected, damage)
  }
})

test('only the ten unpacked inputs last used, and those of today, are kept', async (t) => {
  const top = await t.tmp()
  const staged = join(top, 'staged')
  writeFileSync(join(top, 'ota.json'), otaJson('./app'))
  const unpack = async (version: number): Promise<string> => {
    writeFileSync(join(top, 'app'), `version ${version}`)
    // Longer than the resolution of file times.
    await sleep(12)
    return await unpackInput(disk, join(top, 'app'), staged)
  }
  const folders: string[] = []
  await writeTree(join(staged, 'interrupted.1.new'), { file: '' })
  for (let version = 0; version < 13; version += 1) folders.push(await unpack(version))
  t.is(readdirSync(staged).length, 14, 'another command may be using any of them')
  const reused = await unpack(0)
  await markStagedInput(disk, folders[12] ?? '', Date.now() + 2 * DAY)
  const left = readdirSync(staged).map((name) => join(staged, name))
  t.alike(left.toSorted(), [reused, ...folders.slice(4)].toSorted())
  t.is(readFileSync(join(await unpack(1), 'app'), 'utf8'), 'version 1', 'unpacked again')
})
