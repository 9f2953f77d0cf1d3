import test from 'brittle'
import { checkTree, type TreeEntry } from '../../../../lib/core/artifact/manifest.ts'
import { requiredVersion } from '../../../../lib/core/artifact/required-version.ts'
import { alloc } from '../../../../lib/core/base/bytes.ts'

function folders(count: number, prefix = ''): TreeEntry[] {
  return Array.from({ length: count }, (_, i) => ({ tag: 'folder', path: `${prefix}${i}` }))
}

function versionFor(entries: readonly TreeEntry[], headBytes = 1): string | undefined {
  return requiredVersion({ manifest: { entries }, head: alloc(headBytes) })?.version
}

test('only a tree beyond the limits of older nodes requires 0.4.0', (t) => {
  t.is(versionFor(folders(50_000), 5_000_000), undefined)
  t.is(versionFor(folders(50_001)), '0.4.0')
  t.is(versionFor(folders(1), 5_000_001), '0.4.0')
  const long = `${'a'.repeat(250)}/${'b'.repeat(245)}`
  t.is(versionFor(folders(12_000, long)), undefined)
  t.is(versionFor(folders(34_000, long)), '0.4.0')
})

test('the error for too many entries states the limit', async (t) => {
  const entries = Array.from({ length: 500_001 }, (): TreeEntry => ({ tag: 'folder', path: '' }))
  await t.exception(() => checkTree(entries, ''), /more than 500,000 entries/)
})
