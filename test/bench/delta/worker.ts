import { cp, lstat, mkdir, readdir, utimes } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { packTree } from '../../../lib/core/artifact/pack.ts'
import { toHex } from '../../../lib/core/base/bytes.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { measureApplying } from './measure-apply.ts'
import { measureFetching } from './measure-fetch.ts'
import { measureMaking } from './measure-make.ts'

/**
 * Runs one measurement in its own process, to isolate CPU and memory use, and prints a JSON line.
 *
 *   node worker.js make|apply|fetch|pack|copy FOLDER...
 */
const [command = '', ...folders] = process.argv.slice(2)
const [arg1 = '', arg2 = '', arg3 = '', arg4 = ''] = folders

async function measure(): Promise<unknown> {
  switch (command) {
    case 'make':
      return await measureMaking({ old: arg1, now: arg2, patch: arg3 })
    case 'apply':
      return await measureApplying({ old: arg1, now: arg2, patch: arg3, into: arg4 })
    case 'fetch':
      return await measureFetching({ old: arg1, now: arg2, scratch: arg3, hasSolid: arg4 === '' })
    case 'pack':
      return await packIdentity(arg1)
    case 'copy':
      return await copyReversed(arg1, arg2)
    default:
      throw new Error(`no measurement named ${command}`)
  }
}

async function packIdentity(
  folder: string
): Promise<{ digest: string; key: string; node: string }> {
  const pack = await packTree(realDisk(), folder, 'linux-x64')
  const { version } = process
  return { digest: toHex(pack.treeDigest), key: toHex(pack.core.key), node: version }
}

/** Copies a tree in reverse order, with different timestamps and umask. */
async function copyReversed(from: string, to: string): Promise<null> {
  process.umask(0o027)
  await mkdir(to)
  const names = (await readdir(from, { recursive: true })).toSorted().toReversed()
  for (const name of names) {
    const stat = await lstat(join(from, name))
    const folder = stat.isDirectory() ? name : dirname(name)
    await mkdir(join(to, folder), { recursive: true })
    if (!stat.isDirectory()) await cp(join(from, name), join(to, name), { verbatimSymlinks: true })
    if (stat.isFile()) await utimes(join(to, name), 1_000_000, 2_000_000)
  }
  return null
}

process.stdout.write(`${JSON.stringify(await measure())}\n`)
