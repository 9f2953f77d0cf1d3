/** Usage: `copy-space-child.js HOME`, where HOME is a disk of 200 MiB. Prints what is left of the copies. */
import * as fs from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { noop } from '../../../../lib/core/base/noop.ts'
import { MIB } from '../../../../lib/core/base/units.ts'
import type { CutoverState } from '../../../../lib/core/cutover/state.ts'
import { Home } from '../../../../lib/host/deploy/home/home.ts'
import { CopyStore } from '../../../../lib/host/deploy/state/copy-store.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'

const [, , path = ''] = process.argv
const disk = realDisk()
const state = { pointer: { release: 'running' }, op: { release: 'on-trial' }, quarantine: [] }
const store = new CopyStore({
  clock: realClock(),
  disk,
  log: noop,
  home: new Home(disk, path),
  state: () => state as unknown as CutoverState
})
const copies = { first: 20, failed: 4, second: 20, third: 20, 'on-trial': 4, renamed: 4 }
for (const [atMs, [release, mib]] of Object.entries(copies).entries()) {
  const copy = join(store.folder, release === 'renamed' ? release : `before-aaaaaaaa-${atMs}`)
  fs.mkdirSync(join(copy, 'persist'), { recursive: true })
  fs.writeFileSync(join(copy, 'persist', release), Buffer.alloc(mib * MIB, 1))
  const hasFailed = release === 'failed'
  await store.record({ path: copy, atMs, release, keptWith: '', bytes: mib * MIB, hasFailed })
}
const left = (): string =>
  fs
    .globSync('*/persist/*', { cwd: store.folder })
    .map((file) => file.split('/')[2] ?? '')
    .toSorted()
    .join()
const report = (step: string): void => void process.stdout.write(`${step}: ${left()}\n`)

await store.makeRoom(path, 100 * MIB, false)
report('too large')
await store.makeRoom(path, MIB, true)
report('a download')
store.tidy()
for (let mib = 0; mib < 180; mib += 4) {
  fs.appendFileSync(join(path, 'db'), Buffer.alloc(4 * MIB, 1))
  await sleep(50)
}
report('the app')
await store.close()
