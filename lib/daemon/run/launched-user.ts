import * as json from '../../core/records/json-format.ts'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { findUser, type AppUser } from '../../host/sandbox/privileges/app-user.ts'

const mount = json.struct({ unshare: json.string, closed: json.string, home: json.string })
const user = json.struct({
  name: json.string,
  uid: json.number,
  gid: json.number,
  mount: json.optional(mount)
})
const launchFile = json.struct({ user: json.nullable(user) })

/**
 * The user that the launcher starts the app as. A daemon that restarts after `[app] user` was
 * edited must keep using it; `configured` applies only if the launcher left no record.
 */
export async function launchedUser(
  home: string,
  configured: string | null
): Promise<AppUser | null> {
  const text = await readFile(join(home, 'run', 'launch.json'), 'utf8').catch(() => '')
  const launched = json.parseOr(launchFile, text, () => null)
  if (launched !== null) return launched.user
  return configured === null ? null : await findUser(configured)
}
