import { rm, writeFile } from 'node:fs/promises'
import { noop } from '../../../../lib/core/base/noop.ts'
import { MIB } from '../../../../lib/core/base/units.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realRandom } from '../../../../lib/host/system/random.ts'
import { ReleaseStore } from '../../../../lib/net/feed/release-store.ts'
import { disk } from '../../../support/core/artifact/trees.ts'

/**
 * Runs in a mount namespace where `small` is a 60 MiB disk. Starts a new store and then an existing
 * one while the disk is full, and prints the fault of each before and after the disk is freed.
 */
const [small = ''] = process.argv.slice(2)

for (let start = 0; start < 2; start++) {
  await writeFile(`${small}/filler`, Buffer.alloc(61 * MIB)).catch(noop)
  const options = { disk, folder: `${small}/store`, cache: true, movable: true, opensLate: true }
  const store = new ReleaseStore(realClock(), realRandom(), noop, options)
  await store.ready()
  const before = store.openError?.code
  await rm(`${small}/filler`)
  await store.dropAllExcept([])
  process.stdout.write(`${before} ${store.openError}\n`)
  await store.close()
}
