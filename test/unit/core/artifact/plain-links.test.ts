// Links are rewritten to a form that nodes accept, and still lead to the same place.
import { execFileSync } from 'node:child_process'
import { realpathSync } from 'node:fs'
import { join, relative } from 'node:path'
import test from 'brittle'
import { viewInput } from '../../../../lib/core/artifact/input-view.ts'
import { packTree } from '../../../../lib/core/artifact/pack.ts'
import { unpackTree } from '../../../../lib/core/artifact/unpack.ts'
import type { Bytes } from '../../../../lib/core/base/bytes.ts'
import { errorMessage } from '../../../../lib/core/base/errors.ts'
import { artifactOf, disk, writeTree, type TreeSpec } from '../../../support/core/artifact/trees.ts'
import { makeWritable } from '../../../support/remove-tree.ts'

async function pack(folder: string) {
  return await packTree((await viewInput(disk, folder)).disk, folder)
}

/** Packs and unpacks `folder`, and returns the pack and the copy. */
async function install(folder: string) {
  const packed = await pack(folder)
  const blocks: Bytes[] = []
  for await (const block of packed.blocks()) blocks.push(block)
  const into = `${folder}-installed`
  const readBlock = (index: number) => Promise.resolve(blocks[index]!)
  await unpackTree(disk, { artifact: artifactOf(packed), readBlock, into, reuse: [] })
  makeWritable(into)
  return { packed, into }
}

const place = (top: string, path: string) => relative(top, realpathSync.native(join(top, path)))
const base: TreeSpec = { 'd/e/f': '', 'd/g': '', g: '', deep: { link: 'd/e' } }

test('a link leads to the same place after it is rewritten', async (t) => {
  const folder = join(realpathSync(await t.tmp()), 'tree')
  const links = [
    ['d/dot', './g', 'g'],
    ['d/slash', 'e/', 'e'],
    ['d/doubled', 'e//./f', 'e/f'],
    ['d/back', 'e/../g', 'g'],
    ['through', 'deep/f', 'd/e/f'],
    ['up-from-link', 'deep/../g', 'd/g'],
    ['d/e/parent', '..', '../../d'],
    ['d/self', '.', '../d'],
    ['d/absolute', `${folder}/deep/f`, 'e/f'],
    ['d/detour', '../d/g', '../d/g'],
    ['chain', './deep', 'deep']
  ] as const
  const spec = Object.fromEntries(links.map(([path, link]) => [path, { link }]))
  const { into } = await install(await writeTree(folder, { ...base, ...spec }))
  for (const [path, , expected] of links) {
    t.is(await disk.readLink(join(into, path)), expected)
    t.is(place(into, path), place(folder, path))
  }
})

test('a link can lead to the top of the tree', async (t) => {
  const folder = await writeTree(join(await t.tmp(), 'a'), {
    ...base,
    'd/e/top': { link: '../../' }
  })
  const { into } = await install(folder)
  t.is(await disk.readLink(join(into, 'd/e/top')), '../..')
})

test('a link that leads nowhere in the tree is refused with the reason', async (t) => {
  const reasons = {
    './missing': 'which is not in the tree',
    './missing/x': 'which is not in the tree',
    'missing/../g': 'not a normalised',
    './../g': 'out of the tree',
    'deep/../../../g': 'out of the tree',
    '/': 'out of the tree',
    'link/x': 'through the link',
    './link': 'is a loop'
  }
  for (const [link, reason] of Object.entries(reasons)) {
    const folder = await writeTree(await t.tmp(), { ...base, link: { link } })
    const message = await pack(folder).then(() => 'accepted', errorMessage)
    t.ok(message.includes(reason), message)
  }
})

test('an npm workspace runs after it is installed', { timeout: 120_000 }, async (t) => {
  const top = await t.tmp()
  const folder = await writeTree(join(top, 'tree'), {
    'package.json': JSON.stringify({ name: 'root', workspaces: ['packages/*'] }),
    'packages/a/package.json': JSON.stringify({ name: '@x/a', version: '1.0.0', bin: 'cli.js' }),
    'packages/a/cli.js': '#!/usr/bin/env node\nconsole.log(require("b"))',
    'packages/b/package.json': JSON.stringify({ name: 'b', version: '1.0.0' }),
    'packages/b/index.js': 'module.exports = "from b"'
  })
  const flags = ['--offline', '--no-audit', '--no-update-notifier', '--cache', join(top, 'cache')]
  const env = { PATH: process.env['PATH'], HOME: top }
  execFileSync('npm', ['install', ...flags], { cwd: folder, env, stdio: 'ignore' })
  const { into } = await install(folder)
  t.is(execFileSync(join(into, 'node_modules/.bin/a'), { encoding: 'utf8' }), 'from b\n')
})
