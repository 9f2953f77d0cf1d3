import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import { OtaError } from '../../base/errors.ts'
import { onDisk } from '../../host/system/system-errors.ts'
import { runningNode } from '../../host/launcher/running-node.ts'
import { outputAs } from '../../host/sandbox/privileges/home-access.ts'
import type { AppUser } from '../../host/sandbox/privileges/app-user.ts'

/**
 * Makes the daemon's Node available to the app user, who would otherwise silently get the next
 * `node` on the PATH. Returns the folder of a copy in the home, or null if none is needed.
 */
export async function provideNode(home: string, user: AppUser): Promise<string | null> {
  const runs = async (node: string): Promise<boolean> =>
    (await outputAs(user, ['env', node, '--version']))?.endsWith(process.version) === true
  if (await runs(process.execPath)) return null
  const folder = join(home, 'runtime')
  const copy = join(folder, 'node')
  if (await runs(copy)) return folder
  await onDisk('copy Node to', copy, async () => {
    const temporary = join(home, 'tmp', 'node')
    await fs.mkdir(folder, { recursive: true, mode: 0o700 })
    await fs.chmod(folder, 0o755)
    await fs.copyFile(runningNode(), temporary, fs.constants.COPYFILE_FICLONE)
    // copyFile keeps the owner of the original, who might be the app user.
    await fs.chown(temporary, 0, 0)
    await fs.chmod(temporary, 0o555)
    const file = await fs.open(temporary)
    try {
      await file.sync()
    } finally {
      await file.close()
    }
    await fs.rename(temporary, copy)
  })
  if (await runs(copy)) return folder
  const text = `[app] user "${user.name}" can run neither ${process.execPath} nor its copy ${copy}`
  throw new OtaError('CONFIG_INVALID', text, {
    hint: 'start ota-node with a Node that every user can run, for example one in /usr/local'
  })
}
