/**
 * The metadata layer of an image release: an overlay layer with the owners, modes, links and names
 * that a signed tree cannot hold. Its files are empty references to those of the tree.
 */
import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import { EXIT } from '../../core/base/error-codes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { MINUTE } from '../../core/base/units.ts'
import { tryLockFile, type FileLock, waitForLock } from '../system/file-lock.ts'
import { readProc } from '../system/proc.ts'
import { runBounded } from '../system/run-bounded.ts'
import { helperArgv, helperEnv } from './helper.ts'
import { layersFolder, only64BitMark } from './job.ts'
import { removeDeep } from './rescue.ts'

const buildTimeoutMs = 10 * MINUTE

export interface Layer extends FileLock {
  /** The folders to mount, topmost first. They stay until `close`. */
  readonly folders: readonly [metadata: string, files: string]
  /** Whether the image may have 32-bit programs. */
  readonly has32Bit: boolean
}

/** Builds the layer if needed. Throws `BAD_TREE`, `NO_SPACE` or `HOST_UNSUPPORTED`. */
export async function useLayer(home: string, release: string): Promise<Layer> {
  const tree = join(home, 'versions', release)
  const files = join(tree, 'rootfs')
  const parent = join(layersFolder(home), release)
  await fs.mkdir(parent, { recursive: true, mode: 0o700 })
  using _ = await waitForLock(join(parent, 'lock'), buildTimeoutMs)
  const name = await layerName(files)
  const folder = join(parent, name)
  const isBuilt = existsSync(join(folder, 'complete'))
  await removeUnused(parent, isBuilt ? name : null)
  if (!isBuilt) await build(tree, folder)
  const lock = tryLockFile(join(folder, 'complete'), { shared: true })
  const has32Bit = !existsSync(join(folder, only64BitMark))
  return { folders: [join(folder, 'layer'), files], has32Bit, close: () => lock?.close() }
}

/**
 * Changes whenever the layer could be wrong: after a reboot, since it is not synced; in a copy of
 * the home, which may lack its extended attributes; and after a repair of the tree.
 */
async function layerName(files: string): Promise<string> {
  const { ino, ctimeNs } = await fs.lstat(files, { bigint: true })
  const text = `${readProc('sys/kernel/random/boot_id')}:${ino}:${ctimeNs}`
  return createHash('sha256').update(text).digest('hex').slice(0, 16)
}

async function removeUnused(parent: string, keep: string | null): Promise<void> {
  for (const name of await fs.readdir(parent)) {
    if (name === 'lock' || name === keep) continue
    const mark = join(parent, name, 'complete')
    if (existsSync(mark)) {
      const lock = tryLockFile(mark)
      if (lock === null) continue
      lock.close()
      await fs.rm(mark)
    }
    await removeDeep(join(parent, name))
  }
}

async function build(tree: string, folder: string): Promise<void> {
  // The builder must not outlive the lock that this process holds.
  const argv = ['setpriv', '--pdeathsig', 'KILL', ...helperArgv('layer-main', [tree, folder])]
  const bounds = { cwd: '/', env: helperEnv, timeMs: buildTimeoutMs }
  const { end, output } = await runBounded(argv, bounds)
  if (end.exit === 0) return await fs.writeFile(join(folder, 'complete'), '')
  await removeDeep(folder)
  const code = (['BAD_TREE', 'NO_SPACE'] as const).find((known) => EXIT[known] === end.exit)
  throw new OtaError(code ?? 'HOST_UNSUPPORTED', `cannot prepare the image: ${output.trim()}`)
}
