import test from 'brittle'
import type { TreeEntry } from '../../../../lib/core/artifact/manifest.ts'
import { alloc, fromText } from '../../../../lib/core/base/bytes.ts'
import { unreproducibleError } from '../../../../lib/publisher/pack/unreproducible.ts'

function build(files: Readonly<Record<string, string>>) {
  const entries = Object.entries(files).map(([path, content]): TreeEntry => {
    return { tag: 'file', path, exec: false, size: content.length, hash: fromText(content) }
  })
  return { manifest: { entries }, treeDigest: alloc(32) }
}

test('an unreproducible build is reported by the files that differ', (t) => {
  const first = build({ 'a.1.js': 'x', 'main.js': 'x', stamp: '1' })
  const second = build({ 'a.2.js': 'x', 'main.js': 'x', stamp: '2' })
  const { code, message } = unreproducibleError(first, second, 'linux-x64')
  t.is(code, 'BUILD_MISMATCH')
  t.is(message, 'the build is not reproducible: two runs differ in a.2.js, a.1.js, stamp')
})
