import * as json from '../../core/records/json-format.ts'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { findUser, type AppUser } from '../../host/sandbox/privileges/app-user.ts'

const mount = json.struct({ unshare: json.string, closed: json.string, home: json.string })
const capabilities = json.optional(json.array(json.string))
const user = json.struct({
  name: json.string,
  uid: json.number,
  gid: json.number,
  mount: json.optional(mount),
  capabilities
})
const launchFile = json.struct({ user: json.nullable(user), capabilities })

async function readLaunched(home: string): Promise<json.Infer<typeof launchFile> | null> {
  const text = await readFile(join(home, 'run', 'launch.json'), 'utf8').catch(() => '')
  return json.parseOr(launchFile, text, () => null)
}

/** A warning if `[app] capabilities` has changed since the launcher started. */
export async function capabilityWarnings(
  home: string,
  configured: readonly string[]
): Promise<readonly string[]> {
  const launched = await readLaunched(home)
  if (launched === null || String(launched.capabilities ?? []) === String(configured)) return []
  return ['[app] capabilities has changed, but the app keeps the earlier ones: restart the node']
}

/**
 * The user that the launcher starts the app as. A daemon that restarts after `[app] user` was
 * edited must keep using it; `configured` applies only if the launcher left no record.
 */
export async function launchedUser(
  home: string,
  configured: string | null
): Promise<AppUser | null> {
  const launched = await readLaunched(home)
  if (launched !== null) return launched.user
  return configured === null ? null : await findUser(configured)
}
