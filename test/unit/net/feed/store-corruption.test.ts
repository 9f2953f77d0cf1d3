import test from 'brittle'
import { isStoreCorrupt } from '../../../../lib/net/feed/store-errors.ts'

const wrapped = (text: string) => new Error('Batch was not applied', { cause: new Error(text) })

test('damaged and missing storage files count as corruption', (t) => {
  t.ok(isStoreCorrupt(wrapped('block checksum mismatch: stored = 1, computed = 2 in 000009.sst')))
  t.ok(isStoreCorrupt(wrapped('While opening 000012.blob: No such file or directory')))
  for (const text of [
    'Malformed blob file',
    'Key mismatch when reading blob',
    'Invalid blob offset'
  ])
    t.ok(isStoreCorrupt(wrapped(text)), text)
  t.absent(isStoreCorrupt(wrapped('cannot write "src/blob/index.js"')))
  t.absent(isStoreCorrupt(wrapped('the store is closed')))
})

test('a host fault that names a storage file does not', (t) => {
  for (const fault of ['No space left on device', 'Too many open files', 'Permission denied']) {
    t.absent(isStoreCorrupt(wrapped(`While appending to file: 000012.blob: ${fault}`)), fault)
  }
})
