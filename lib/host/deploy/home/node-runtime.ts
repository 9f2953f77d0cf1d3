import * as fs from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { OtaError } from '../../../core/base/errors.ts'
import { onDisk } from '../../system/system-errors.ts'
import { runningNode } from '../../launcher/running-node.ts'
import { bundledLibraries } from '../../sandbox/jail/node-mounts.ts'
import { outputAs } from '../../sandbox/privileges/home-access.ts'
import type { AppUser } from '../../sandbox/privileges/app-user.ts'

/**
 * Makes the daemon's Node available to the app user, who would otherwise silently get the next
 * `node` on the PATH. Returns the folder of a copy in the home, or null if none is needed.
 */
export async function provideNode(home: string, user: AppUser): Promise<string | null> {
  const runs = async (node: string): Promise<boolean> =>
    (await outputAs(user, ['env', node, '--version']))?.endsWith(process.version) === true
  if (await runs(process.execPath)) return null
  const prefix = join(home, 'runtime')
  const copy = join(prefix, 'bin', 'node')
  if (await runs(copy)) return dirname(copy)
  await onDisk('copy Node to', copy, async () => {
    const temporary = join(home, 'tmp', 'node')
    await makeFolder(prefix)
    for (const { path, at } of await bundledLibraries(process.execPath)) {
      await install(path, join(prefix, at), temporary)
    }
    await install(runningNode(), copy, temporary)
  })
  if (await runs(copy)) return dirname(copy)
  const text = `[app] user "${user.name}" can run neither ${process.execPath} nor its copy ${copy}`
  throw new OtaError('CONFIG_INVALID', text, {
    hint: 'start ota-node with a Node that every user can run, for example one in /usr/local'
  })
}

/** Replaces `to` atomically with a copy that every user can run and only root can change. */
async function install(from: string, to: string, temporary: string): Promise<void> {
  await makeFolder(dirname(to))
  await fs.copyFile(from, temporary, fs.constants.COPYFILE_FICLONE)
  // copyFile keeps the owner of the original, who might be the app user.
  await fs.chown(temporary, 0, 0)
  await fs.chmod(temporary, 0o555)
  const file = await fs.open(temporary)
  try {
    await file.sync()
  } finally {
    await file.close()
  }
  await fs.rename(temporary, to)
}

async function makeFolder(path: string): Promise<void> {
  await fs.mkdir(path, { recursive: true, mode: 0o700 })
  await fs.chmod(path, 0o755)
}
