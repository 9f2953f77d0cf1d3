import { toHex, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import type { CoreRef } from '../records/authority/release.ts'
import type { CoreManager } from './core-manager.ts'
import { withStoreErrors } from './store-errors.ts'

/** Yields the locally stored blocks of a core one at a time. Never contacts peers. */
export async function* storedBlocks(cores: CoreManager, ref: CoreRef): AsyncGenerator<Bytes> {
  if (!(await cores.isStored(ref.key))) throw missingBlockError(ref, 0)
  const core = await cores.open(ref.key)
  try {
    for (let index = 0; index < ref.blocks; index += 1) {
      const block = await withStoreErrors('read a block', async () => {
        return index < core.length ? await core.get(index, { wait: false }) : null
      })
      if (block === null) throw missingBlockError(ref, index)
      yield block
    }
  } finally {
    await core.close()
  }
}

function missingBlockError({ key, blocks }: CoreRef, index: number): OtaError {
  const message = `block ${index} of ${blocks} of a core is not stored here`
  return new OtaError('INCOMPLETE', message, { facts: { core: toHex(key), index } })
}
