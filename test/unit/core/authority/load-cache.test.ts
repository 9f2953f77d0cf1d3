/** A folder opens to the same state with a cache as without one, whatever happens to its files. */
import test from 'brittle'
import * as fc from 'fast-check'
import { Authority } from '../../../../lib/core/authority/authority.ts'
import { LoadCache } from '../../../../lib/core/authority/load-cache.ts'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { formatJoin } from '../../../../lib/core/trust/join-string.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { nodeOf } from '../../../support/core/authority.ts'
import {
  foundNetwork,
  idOfStatement,
  makeRelease,
  signRelease,
  testNowMs,
  wire
} from '../../../support/core/statements.ts'

const network = foundNetwork()
const folder = 'home/statements'
const release = (seq: number, signers: number[]) =>
  signRelease(network.id, makeRelease(network.id, { seq }), signers)

const change = fc.record({
  kind: fc.constantFrom('sign', 'sign', 'damage', 'remove', 'none'),
  seq: fc.integer({ min: 1, max: 2 }),
  signer: fc.integer({ min: 1, max: 3 })
})

function summary({ trustState }: Authority): string {
  const held = [...trustState.held].map(([hex, { status, parsed }]) =>
    [hex, status.tag, ...parsed.known.signers.map(toHex)].join()
  )
  return held.join('\n')
}

test('new signatures, damaged files and removed files are all noticed', async (t) => {
  await fc.assert(
    fc.property(fc.array(change, { minLength: 4, maxLength: 10 }), async (changes) => {
      const { disk } = await nodeOf(network)
      const options = { folder, join: formatJoin(network.id), nowMs: () => testNowMs }
      const cached = { ...options, cache: new LoadCache() }
      for (const { kind, seq, signer } of changes) {
        const statement = release(seq, [signer])
        if (kind === 'sign')
          await (await Authority.open(disk, noop, options)).intake(wire(statement), 'test')
        for (const place of ['pending', 'trusted']) {
          const path = `${folder}/${place}/${toZ32(idOfStatement(statement))}`
          const bytes = await disk.read(path)
          if (kind === 'remove') await disk.remove(path)
          // The last byte belongs to a signature.
          if (kind === 'damage' && bytes !== null)
            await disk.writeDurable(path, bytes.with(bytes.length - 1, bytes.at(-1)! ^ 1))
        }
        const found = summary(await Authority.open(disk, noop, cached))
        if (found !== summary(await Authority.open(disk, noop, options))) return false
      }
      return true
    }),
    { numRuns: 25 }
  )
  t.pass('25 histories')
})

test('unchanged files are not verified again', async (t) => {
  const { disk } = await nodeOf(network)
  const cache = new LoadCache()
  const options = { folder, join: formatJoin(network.id), nowMs: () => testNowMs, cache }
  const first = await Authority.open(disk, noop, options)
  t.ok((await Authority.open(disk, noop, options)).trustState === first.trustState)
})
