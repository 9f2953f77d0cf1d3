/** Tests whether a file system supports reflinks and overlays. */
import { constants } from 'node:fs'
import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import { overlayOptions } from '../../sandbox/jail/command-line.ts'
import { systemPath } from '../../sandbox/jail/system-mounts.ts'
import { outputOf } from '../../system/run-bounded.ts'

const { COPYFILE_EXCL, COPYFILE_FICLONE_FORCE } = constants
const probeMs = 10_000

/** Whether files in `from` can be reflinked into `into`. */
export async function canReflink(from: string, into: string): Promise<boolean> {
  const [source, copy] = [join(into, '.reflink'), join(into, '.reflink-copy')]
  try {
    if ((await fs.stat(from)).dev !== (await fs.stat(into)).dev) return false
    await fs.writeFile(source, 'one block', { flag: 'wx' })
    await fs.copyFile(source, copy, COPYFILE_EXCL | COPYFILE_FICLONE_FORCE)
    return true
  } catch {
    return false
  } finally {
    for (const file of [source, copy]) await fs.rm(file, { force: true })
  }
}

/** Mounts an overlay, writes through it and checks that the lower file is unchanged. */
const overlayProbe =
  'mount -t overlay -o "$1" overlay "$2" && echo upper > "$2/file" && test "$(cat "$3")" = lower'

/** Whether the current user can mount an overlay in a jail. */
export async function canOverlay(into: string, path = systemPath): Promise<boolean> {
  const probe = join(into, '.overlay')
  const [lower, upper, work, merged] = ['lower', 'upper', 'work', 'merged'].map((name) =>
    join(probe, name)
  ) as [string, string, string, string]
  // Commas and colons are separators in mount options.
  if (/[,:\\]/.test(probe)) return false
  try {
    for (const folder of [lower, upper, work, merged]) await fs.mkdir(folder, { recursive: true })
    await fs.writeFile(join(lower, 'file'), 'lower\n')
    const isRoot = process.getuid?.() === 0
    const options = overlayOptions({ lower, upper, work }, isRoot)
    const user = isRoot ? [] : ['--user', '--map-root-user']
    const shell = ['sh', '-c', overlayProbe, 'sh', options, merged, join(lower, 'file')]
    const args = [...user, '--mount', '--propagation', 'private', ...shell]
    return (
      (await outputOf(['unshare', ...args], { env: { PATH: path }, timeout: probeMs })) !== null
    )
  } catch {
    // The folder cannot be written.
    return false
  } finally {
    // The kernel leaves a folder with mode 000 here.
    await fs.chmod(join(work, 'work'), 0o700).catch(() => undefined)
    await fs.rm(probe, { recursive: true, force: true })
  }
}
