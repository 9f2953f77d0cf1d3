import { lchown } from 'node:fs/promises'
import { join } from 'node:path'
import { volumesFolder } from '../../host/container/job.ts'
import { jailUser } from '../../host/sandbox/jail/job.ts'
import { walkState } from '../home/walk.ts'

/** Gives a private copy of the state to the jail user. Volumes keep the owners that images expect. */
export async function chownCopyForJail(copy: string): Promise<void> {
  const id = Number(jailUser)
  await walkState(copy, async ({ path }) => {
    if (path.split('/')[0] !== volumesFolder) await lchown(join(copy, path), id, id)
  })
}
