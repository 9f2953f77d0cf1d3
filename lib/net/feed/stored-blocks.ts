import type Hypercore from 'hypercore'
import { toHex, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { CoreRef } from '../../core/records/authority/release.ts'
import type { CoreManager } from './core-manager.ts'
import { withStoreErrors } from './store-errors.ts'

/** Yields the locally stored blocks of a core one at a time. Never contacts peers. */
export async function* storedBlocks(cores: CoreManager, ref: CoreRef): AsyncGenerator<Bytes> {
  if (!(await cores.isStored(ref.key))) throw missingBlockError(ref, 0)
  const core = await cores.open(ref.key)
  try {
    for (let index = 0; index < ref.blocks; index += 1) {
      yield await readStored(core, ref, index)
    }
  } finally {
    await core.close()
  }
}

export type BlockUser<T> = (readBlock: (index: number) => Promise<Bytes>) => Promise<T>

/** Like `storedBlocks`, with random access during `use`. */
export async function withStoredBlocks<T>(
  cores: CoreManager,
  ref: CoreRef,
  use: BlockUser<T>
): Promise<T> {
  if (!(await cores.isStored(ref.key))) throw missingBlockError(ref, 0)
  const core = await cores.open(ref.key)
  try {
    return await use((index) => readStored(core, ref, index))
  } finally {
    await core.close()
  }
}

async function readStored(core: Hypercore, ref: CoreRef, index: number): Promise<Bytes> {
  const block = await withStoreErrors('read a block', async () => {
    return index < core.length ? await core.get(index, { wait: false }) : null
  })
  if (block === null) throw missingBlockError(ref, index)
  return block
}

function missingBlockError({ key, blocks }: CoreRef, index: number): OtaError {
  const message = `block ${index} of ${blocks} of a core is not stored here`
  return new OtaError('INCOMPLETE', message, { facts: { core: toHex(key), index } })
}
