import { lchown } from 'node:fs/promises'
import { join } from 'node:path'
import { jailUser } from '../../sandbox/jail/job.ts'
import type { Home } from '../home/home.ts'
import { isInAny, walkState } from '../home/walk.ts'

/** Gives a private copy of the state to the jail user. A runner's own folders keep their owners. */
export async function chownCopyForJail(copy: string, { runnerFolders }: Home): Promise<void> {
  const id = Number(jailUser)
  await walkState(copy, async ({ path }) => {
    if (!isInAny(runnerFolders, path)) await lchown(join(copy, path), id, id)
  })
}
