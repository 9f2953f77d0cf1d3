import { writeFile } from 'node:fs/promises'
import Hypercore from 'hypercore'
import { packTree } from '../../../../lib/core/artifact/pack.ts'
import { verifyTree } from '../../../../lib/core/artifact/scan.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import type { Clock } from '../../../../lib/core/base/ports.ts'
import { MIB } from '../../../../lib/core/base/units.ts'
import { ReleaseStore } from '../../../../lib/net/feed/release-store.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realRandom } from '../../../../lib/host/system/random.ts'
import { artifactOf, disk, noise, writeTree } from '../../../support/core/artifact/trees.ts'

/**
 * Runs in a mount namespace where `small` is a 60 MiB disk. Fills it during a fetch, frees it, and
 * fetches again with the same store. Prints one result per step.
 */
const [small = '', large = ''] = process.argv.slice(2)

const clock: Clock = {
  ...realClock(),
  after: (delayMs, fn) => {
    const timer = setTimeout(fn, delayMs)
    return () => clearTimeout(timer)
  }
}

/** Makes the free space check pass so that the write itself fails. It is too little to reopen the store. */
let fakesFreeSpace = false
const nodeDisk = {
  ...disk,
  freeBytes: async (path: string) => (fakesFreeSpace ? 30 * MIB : await disk.freeBytes(path))
}

function print(line: string): void {
  process.stdout.write(`${line}\n`)
}

async function step(action: Promise<unknown>): Promise<void> {
  try {
    await action
    print('done')
  } catch (error) {
    print(isOtaError(error) ? error.code : String(error))
  }
}

interface Piped {
  pipe(other: Piped): Piped
  on(event: 'error', fn: () => void): void
  readonly noiseStream: { on(event: 'error', fn: () => void): void }
}

function pair(): readonly [Piped, Piped] {
  const one = Hypercore.createProtocolStream(true) as Piped
  const two = Hypercore.createProtocolStream(false) as Piped
  for (const stream of [one, two]) {
    stream.on('error', () => undefined)
    stream.noiseStream.on('error', () => undefined)
  }
  one.pipe(two).pipe(one)
  return [one, two]
}

async function artifactNumber(publisher: ReleaseStore, n: number) {
  const folder = await writeTree(`${large}/from-${n}`, { app: noise(8 * MIB, n) })
  const pack = await packTree(disk, folder)
  await publisher.buildTreeCore(pack)
  return artifactOf(pack)
}

const log = (event: string): void => {
  if (event === 'HASH_MISMATCH' || event === 'store-opened-anew') print(event)
}
const node = new ReleaseStore(clock, realRandom(), log, {
  disk: nodeDisk,
  folder: `${small}/node`,
  cache: true
})
const publisher = new ReleaseStore(clock, realRandom(), log, { disk, folder: `${large}/publisher` })
await Promise.all([node.ready(), publisher.ready()])
const [one, two] = pair()
node.replicate(one)
publisher.replicate(two)
const a = await artifactNumber(publisher, 1)
const b = await artifactNumber(publisher, 2)
await step(node.fetchTree(a, { into: `${large}/a` }))
const free = await disk.freeBytes(small)
await writeFile(`${small}/fill`, new Uint8Array(free - 3 * MIB))
fakesFreeSpace = true
await step(node.fetchTree(b, { into: `${large}/b` }))
fakesFreeSpace = false
await step(node.fetchTree(b, { into: `${large}/b` }))
await disk.remove(`${small}/fill`)
await step(node.fetchTree(b, { into: `${large}/b` }))
await step(verifyTree(disk, `${large}/b`, b))
print(String(await node.hasWhole(b.tree)))
process.exit(0)
