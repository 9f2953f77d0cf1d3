import test from 'brittle'
import { alloc } from '../../../lib/core/base/bytes.ts'
import { MIB } from '../../../lib/core/base/units.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { mostUsedFirst, patchFilter, type PatchBase } from '../../../lib/publisher/patches/bases.ts'

const baseOf = (n: number, channel: string) =>
  ({ release: { id: alloc(32).fill(n), body: { channel } } }) as PatchBase
const [beta, newest, older] = [baseOf(3, 'beta'), baseOf(2, 'stable'), baseOf(1, 'stable')]
const bases = [beta, newest, older]

test('an ordinary release leaves out only a slow patch that saves little', (t) => {
  for (const replacedMib of [1, 3, 63, 64, 150]) {
    for (const chunkBytes of [200_000, 999_999, 1_000_000, 57_000_000]) {
      const isMade = patchFilter()(older, { replacedBytes: replacedMib * MIB, chunkBytes })
      t.is(isMade, replacedMib < 64 || chunkBytes >= 1_000_000)
    }
  }
})

test('a hotfix makes its slow patch for most nodes, and quick ones for all', (t) => {
  const patched = (running: readonly PatchBase[], replacedBytes: number) => {
    const ids = running.map(({ release }) => toZ32(release.id))
    const first = mostUsedFirst(bases, 'stable', [...ids, null]).slice(0, 1)
    const isMade = patchFilter(first.map(({ release }) => release.id))
    return bases.filter((base) => isMade(base, { replacedBytes, chunkBytes: replacedBytes / 2 }))
  }
  t.alike(patched([], 150 * MIB), [newest], 'no node is known')
  t.alike(patched([newest, older, older], 150 * MIB), [older], 'the newest was halted')
  t.alike(patched([newest], 2 * MIB), bases)
})
