// Packs and unpacks with the disk of Windows, which has no executable bits and may refuse links.
import { chmod, lstat, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { applyExclusions } from '../../../../lib/core/artifact/exclude.ts'
import { packTree } from '../../../../lib/core/artifact/pack.ts'
import { scanTree, verifyTree } from '../../../../lib/core/artifact/scan.ts'
import { unpackTree } from '../../../../lib/core/artifact/unpack.ts'
import { attributesFile } from '../../../../lib/core/artifact/portable-attributes.ts'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import type { Disk } from '../../../../lib/core/base/ports.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { windowsDisk } from '../../../../lib/host/system/windows-disk.ts'
import { disk, packFolder, writeTree, type TreeSpec } from '../../../support/core/artifact/trees.ts'
import { codeOf } from '../../../support/error-code.ts'

const windows = realDisk({ platform: 'win32' })
const unprivileged: Disk = {
  ...windows,
  makeLink: () => Promise.reject(new OtaError('NO_PERMISSION', 'cannot link'))
}
const linked: TreeSpec = {
  'bin/tool': { link: '../lib/v1/tool' },
  'lib/v1/tool': { exec: 'no magic' },
  'lib/v1/alias': { link: 'tool' },
  'lib/v1/empty': null,
  'lib/current': { link: 'v1' },
  a: { link: 'lib/current' }
}

async function unpack(t: TestContext, target: Disk, spec: TreeSpec) {
  const root = await t.tmp()
  const packed = await packFolder(await writeTree(join(root, 'source'), spec))
  const into = join(root, 'tree')
  await unpackTree(target, { ...packed, into, reuse: [] })
  return { ...packed, into }
}

function junction(target: string): Disk {
  return windowsDisk({ ...disk, readLink: async () => target })
}

async function executables(source: Disk, folder: string): Promise<readonly string[]> {
  const { entries } = await scanTree((await applyExclusions(source, folder)).disk, folder)
  return entries.filter((entry) => entry.tag === 'file' && entry.exec).map(({ path }) => path)
}

test('scripts and programs are packed as on Linux', async (t) => {
  const folder = await writeTree(await t.tmp(), {
    script: { exec: '#!/bin/sh\n' },
    program: { exec: '\u007fELF...' },
    'program.exe': { exec: 'MZ...' },
    'addon.node': '\u007fELF...',
    'libz.so.1': '\u007fELF...',
    comment: '# text',
    empty: ''
  })
  t.alike((await packTree(windows, folder)).core, (await packTree(disk, folder)).core)
})

test('.otaexec alone decides what is executable, on every platform', async (t) => {
  const folder = await writeTree(await t.tmp(), {
    '.otaexec': '\ufeff./bin/\r\n*.run\r\n!b.run\r\n',
    'bin/plain': 'text',
    'a.run': '',
    'b.run': '',
    script: { exec: '#!/bin/sh\n' }
  })
  for (const source of [disk, windows]) {
    t.alike(await executables(source, folder), ['a.run', 'bin/plain'])
  }
  await writeFile(join(folder, '.otaexec'), '')
  t.alike(await executables(disk, folder), [])
})

test('a junction into the tree is packed as a relative link', async (t) => {
  const folder = await writeTree(await t.tmp(), { 'lib/a/f': '', 'mods/a': { link: '../lib/a' } })
  const { core } = await packTree(disk, folder)
  t.alike((await packTree(junction(`${folder.toUpperCase()}\\lib\\a\\`), folder)).core, core)
  for (const outside of [`${folder}-other/lib/a`, 'D:\\lib\\a']) {
    await t.exception(packTree(junction(outside), folder), /out of the tree/)
  }
})

test('an unpacked tree gets an attributes file only if it needs one', async (t) => {
  const plain = await unpack(t, windows, { run: { exec: '#!/bin/sh\n' }, l: { link: 'run' } })
  t.alike(await readdir(plain.into), ['l', 'run'])
  t.ok((await lstat(join(plain.into, 'l'))).isSymbolicLink())
  const odd = await unpack(t, windows, { a: '#!/bin/sh\n', b: { exec: 'text' } })
  t.alike(await readdir(odd.into), [attributesFile, 'a', 'b'])
  t.alike((await packTree(windows, odd.into)).core, odd.pack.core, 'it packs to the same core')
  await rm(join(odd.into, attributesFile))
  await writeFile(join(odd.into, attributesFile), '{"executables":["a","b"],"copiedLinks":[]}')
  t.is(await codeOf(verifyTree(windows, odd.into, odd.artifact)), 'HASH_MISMATCH')
})

test('a link is created after the link it points to', async (t) => {
  const made: string[] = []
  const makeLink: Disk['makeLink'] = async (path, target) => {
    made.push(target)
    await windows.makeLink(path, target)
  }
  await unpack(t, { ...windows, makeLink }, linked)
  t.ok(made.indexOf('v1') < made.indexOf('lib/current'))
})

test('copies replace links that cannot be created, and are verified', async (t) => {
  for (const target of [unprivileged, { ...windows, makeLink: async () => {} }]) {
    const { into, pack, artifact } = await unpack(t, target, linked)
    t.is(await readFile(join(into, 'a/alias'), 'utf8'), 'no magic')
    t.alike(await readdir(join(into, 'a')), ['alias', 'empty', 'tool'])
    t.alike((await packTree(target, into)).core, pack.core)

    await writeFile(join(into, 'a/added'), '')
    t.is(await codeOf(verifyTree(target, into, artifact)), 'BAD_TREE', 'a file added to a copy')
    await rm(join(into, 'a/added'))
    t.is(await codeOf(verifyTree(target, into, artifact)), null)
    await rm(join(into, 'bin/tool'))
    await writeFile(join(into, 'bin/tool'), 'modified')
    await chmod(join(into, 'bin/tool'), 0o444)
    t.is(await codeOf(verifyTree(target, into, artifact)), 'BAD_TREE', 'a modified copy')
  }
})

test('trees that Windows cannot store are refused by name', async (t) => {
  await t.exception(unpack(t, windows, { 'what?': '' }), /"what\?" cannot be stored on Windows/)
  await t.exception(unpack(t, windows, { [attributesFile]: '' }), /cannot be stored on Windows/)
  const circular = { 'a/b/up': { link: '../../a' } }
  await t.exception(unpack(t, unprivileged, circular), /"a\/b\/up" is circular/)
})
