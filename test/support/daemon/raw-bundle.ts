/** Writes statements and bundles without checking their limits. */
import { CoreHasher } from '../../../lib/core/artifact/core-hasher.ts'
import { alloc, compare, concat, type Bytes } from '../../../lib/core/base/bytes.ts'
import { bundleTag, coreRef, encodeFrameHead } from '../../../lib/core/records/bundle.ts'
import { Writer } from '../../../lib/core/records/codec/writer.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { writeAtomically } from '../../../lib/net/feed/bundle/file-io.ts'

/** What a bundle holds. Each block is a core of its own. */
export interface Contents {
  readonly records?: readonly Bytes[]
  /** The order of the records. By default that of their bytes. */
  readonly order?: typeof compare
  readonly blocks?: readonly Bytes[]
}

/** The product's encoders refuse to exceed a limit. `entries` are the sizes of the signatures. */
export function rawStatement(
  network: Bytes,
  type: number,
  body: Bytes,
  entries: readonly number[] = []
) {
  const writer = new Writer('statement')
  writer.tag('upswell/statement/1')
  writer.raw(network)
  writer.u8(type)
  writer.uint(body.length)
  writer.raw(body)
  writer.uint(entries.length)
  for (const size of entries) {
    writer.u8(9)
    writer.uint(size)
    writer.raw(alloc(size))
  }
  return writer.finish()
}

export async function writeBundle(path: string, network: Bytes, contents: Contents): Promise<void> {
  const { records = [], order = compare, blocks = [] } = contents
  const cores = blocks
    .map((block) => {
      const hasher = new CoreHasher()
      hasher.push(block)
      return { block, core: hasher.core() }
    })
    .toSorted((a, b) => compare(a.core.key, b.core.key))
  const head = new Writer('bundle')
  head.raw(network)
  head.uint(records.length)
  head.uint(cores.length)
  for (const { core } of cores) coreRef.write(head, core)
  const frames = [head.finish(), ...records.toSorted(order), ...cores.map(({ block }) => block)]
  await writeAtomically(realDisk(), path, async (file) => {
    await file.write(bundleTag)
    for (const frame of frames) await file.write(concat([encodeFrameHead(frame.length), frame]))
    await file.writeChecksum()
  })
}
