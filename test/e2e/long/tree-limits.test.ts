// The limits of a tree that take minutes to reach. `daemon/input-limits.test.ts` has the others.
import { mkdirSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { fileBytesMax, treeEntriesMax } from '../../../lib/core/base/limits.ts'
import { HOUR } from '../../../lib/core/base/units.ts'
import { Site, type SiteNode } from '../../support/daemon/damage/site.ts'
import { digestOf, nodeWith, packError, writeApp } from '../../support/daemon/limit-releases.ts'
import { until } from '../../support/wait.ts'

const filesPerFolder = 1_000

const pathOf = (index: number): string => `${Math.floor(index / filesPerFolder)}/${index}`

async function install(site: Site, folder: string): Promise<SiteNode> {
  const node = await nodeWith(site, folder)
  await node.start()
  const hasEnded = (): boolean => node.logged('report') !== undefined
  await until(hasEnded, 1_000)
  await node.serves(digestOf(['1']))
  return node
}

test('a release with the largest file runs', { timeout: HOUR }, async (t) => {
  const site = await Site.create(t)
  const folder = writeApp(site, '1', { large: '' })
  truncateSync(join(folder, 'large'), fileBytesMax)
  const { home } = await install(site, folder)
  t.is(statSync(join(home, 'release/large')).size, fileBytesMax)
})

test(
  'a release with the most files runs, and one more is refused',
  { timeout: HOUR },
  async (t) => {
    const site = await Site.create(t)
    const folder = writeApp(site, '1')
    // The app itself has two files.
    const extra = treeEntriesMax - 2
    for (let index = 0; index <= extra; index++) {
      if (index % filesPerFolder === 0) mkdirSync(join(folder, String(index / filesPerFolder)))
      writeFileSync(join(folder, pathOf(index)), '')
    }
    t.ok(/500,?000/.test(await packError(site, folder)))
    rmSync(join(folder, pathOf(extra)))
    const { home } = await install(site, folder)
    t.ok(statSync(join(home, 'release', pathOf(extra - 1))).isFile())
  }
)
