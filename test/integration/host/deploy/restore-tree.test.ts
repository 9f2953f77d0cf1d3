import { chownSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { restoreModes, restoreTree } from '../../../../lib/host/deploy/repair/installed-files.ts'
import { disk, writeTree } from '../../../support/core/artifact/trees.ts'

const nobody = 65_534

test('an ordinary user can repair a read-only tree from a read-only copy', async (t) => {
  const home = await t.tmp()
  // Root ignores permissions.
  if (process.geteuid?.() === 0) {
    chownSync(home, nobody, nobody)
    process.seteuid?.(nobody)
    t.teardown(() => process.seteuid?.(0))
  }
  const signed = { 'lib/changed': 'signed', 'lib/lost/file': 'signed', same: 'signed' }
  const source = await writeTree(join(home, 'copy'), signed)
  const tree = await writeTree(join(home, 'tree'), {
    'lib/changed': 'edited',
    'lib/added/file': 'added',
    same: 'signed'
  })
  for (const folder of [source, tree]) await restoreModes(disk, folder)

  const changed = await restoreTree(disk, source, tree, { home, keepAdded: false })
  t.is(changed.length, 3)
  for (const path of Object.keys(signed)) t.is(readFileSync(join(tree, path), 'utf8'), 'signed')
  t.is(statSync(join(tree, 'lib/lost')).mode & 0o777, 0o555)
  t.is(readFileSync(join(home, 'damaged/tree/lib/added/file'), 'utf8'), 'added')
})
