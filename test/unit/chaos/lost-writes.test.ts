import test from 'brittle'
import { lostWrites } from '../../e2e/chaos/invariants.ts'

test('only acknowledged writes must be stored', (t) => {
  t.alike(lostWrites(['a', 'b'], ['b', 'unacknowledged', 'a'], []), [])
  t.alike(lostWrites(['a', 'b', 'c'], ['a', 'c'], []), ['b'])
})

test('a restored backup excuses only the writes between the backup and the restore', (t) => {
  t.alike(lostWrites(['a', 'b', 'c', 'd'], [], [{ from: 1, to: 3 }]), ['a', 'd'])
})
