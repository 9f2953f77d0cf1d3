import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import * as v from 'valibot'
import { findUser, type AppUser } from '../host/sandbox/privileges/app-user.ts'

const mount = v.object({ unshare: v.string(), closed: v.string(), home: v.string() })
const user = v.object({
  name: v.string(),
  uid: v.number(),
  gid: v.number(),
  mount: v.exactOptional(mount)
})
const launchFile = v.pipe(v.string(), v.parseJson(), v.object({ user: v.nullable(user) }))

/**
 * The user that the launcher starts the app as. A daemon that restarts after `[app] user` was
 * edited must keep using it; `configured` applies only if the launcher left no record.
 */
export async function launchedUser(
  home: string,
  configured: string | null
): Promise<AppUser | null> {
  const text = await readFile(join(home, 'run', 'launch.json'), 'utf8').catch(() => null)
  const parsed = v.safeParse(launchFile, text)
  if (parsed.success) return parsed.output.user
  return configured === null ? null : await findUser(configured)
}
