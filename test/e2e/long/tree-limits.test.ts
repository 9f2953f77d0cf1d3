// The limits of a tree that take minutes to reach. `daemon/input-limits.test.ts` has the others.
import { randomBytes } from 'node:crypto'
import { mkdirSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import * as limits from '../../../lib/core/base/limits.ts'
import { HOUR, KIB } from '../../../lib/core/base/units.ts'
import { Site, type SiteNode } from '../../support/daemon/damage/site.ts'
import {
  buildingNodeWith,
  digestOf,
  nodeWith,
  packError,
  packSource,
  writeApp
} from '../../support/daemon/limit-releases.ts'
import { hasGit, jail } from '../../support/host/source-fixtures.ts'

const slow = { timeout: HOUR }
const filesPerFolder = 1_000

const pathOf = (index: number): string => `${Math.floor(index / filesPerFolder)}/${index}`

/** Returns the installed tree. */
async function install(node: SiteNode): Promise<string> {
  await node.start()
  await node.until('the install', () => node.logged('report'), HOUR)
  const report = node.logged('report')
  if (report?.['result'] !== 'committed') throw new Error(JSON.stringify(report))
  await node.serves(digestOf(['1']))
  return join(node.home, 'release')
}

test('a release with the largest file runs', slow, async (t) => {
  const site = await Site.create(t)
  const folder = writeApp(site, '1', { large: '' })
  truncateSync(join(folder, 'large'), limits.fileBytesMax)
  const tree = await install(await nodeWith(site, folder))
  t.is(statSync(join(tree, 'large')).size, limits.fileBytesMax)
})

test('a release with the most files runs, and one more is refused', slow, async (t) => {
  const site = await Site.create(t)
  const folder = writeApp(site, '1')
  // The app itself has two files.
  const extra = limits.treeEntriesMax - 2
  for (let index = 0; index <= extra; index++) {
    if (index % filesPerFolder === 0) mkdirSync(join(folder, String(index / filesPerFolder)))
    writeFileSync(join(folder, pathOf(index)), '')
  }
  t.ok(/500,?000/.test(await packError(site, folder)))
  rmSync(join(folder, pathOf(extra)))
  const tree = await install(await nodeWith(site, folder))
  t.ok(statSync(join(tree, pathOf(extra - 1))).isFile())
})

const withGit = { ...slow, skip: jail === null || !hasGit }

test('a node builds the largest git bundle, and a larger is refused', withGit, async (t) => {
  const site = await Site.create(t)
  const write = (name: string, size: number): string => {
    const folder = writeApp(site, name)
    writeFileSync(join(folder, 'large'), randomBytes(size))
    return folder
  }
  const error = await packSource(site, write('over', limits.bundleBytesMax))
  t.ok(error.includes(`at most ${limits.bundleBytesMax}`), error)
  // Git adds about 0.03% to content that it cannot compress.
  const folder = write('1', limits.bundleBytesMax - 128 * KIB)
  t.is(await packSource(site, folder), '')
  const node = await buildingNodeWith(site, folder)
  await install(node)
  t.ok(node.logged('built'))
})
