/** Hashing a release before the pause of its handover, instead of during it. */
import * as fs from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { scanTree } from '../../../../lib/core/artifact/scan.ts'
import { compareTree } from '../../../../lib/host/deploy/trees/compare.ts'
import { batchDisk } from '../../../../lib/host/system/batch-disk.ts'

test('a file is read again only after a change, even one that keeps its size and time', async (t) => {
  const folder = await t.tmp()
  const write = (name: string, text: string): void => {
    fs.writeFileSync(join(folder, name), text)
    fs.utimesSync(join(folder, name), 1, 1)
  }
  for (const name of ['a', 'b']) write(name, 'signed')
  const manifest = await scanTree(batchDisk(), folder)
  const baseline = { manifest, installedMs: Date.now(), intact: new Map<string, number>() }
  const compare = async (hashing: 'all' | 'changed') => {
    let isRead = false
    const disk = new Proxy(batchDisk(), {
      get(target, key): unknown {
        isRead ||= key !== 'stat'
        return Reflect.get(target, key)
      }
    })
    const { damaged } = await compareTree(disk, folder, baseline, hashing)
    return { damaged, isRead }
  }
  t.alike(await compare('changed'), { damaged: [], isRead: true })
  t.alike(await compare('changed'), { damaged: [], isRead: false })
  t.alike(await compare('all'), { damaged: [], isRead: true })
  while (fs.statSync(join(folder, 'b')).ctimeMs === baseline.intact.get('b')) write('b', 'forged')
  for (const _ of [1, 2]) t.alike(await compare('changed'), { damaged: ['b'], isRead: true })
})
