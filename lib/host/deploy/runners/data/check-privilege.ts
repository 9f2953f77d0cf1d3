/** Checks that the operator lets a release run a command with the daemon's privileges. */
import { join } from 'node:path'
import { allowActivateFlag } from '../../../../core/records/ota-json/activate-section.ts'
import type { Home } from '../../home/home.ts'
import type { HostFault } from '../../requirements/requirement.ts'
import type { LocalApp } from '../../spec/runspec.ts'

/** Without an app user, every command of a release has those privileges anyway. */
export function checkPrivilege(
  command: string,
  { user, path: home }: Home,
  { allowActivate: allowed = [] }: LocalApp
): Omit<HostFault, 'requirement'> | null {
  if (user === null || allowed.includes(command)) return null
  // The setting is replaced as a whole, and a rollback needs the previous release's command.
  const all = [...allowed, command]
  const setup = `ota-node setup --home ${home} ${all.map(allowActivateFlag).join(' ')}`
  const line = `allowActivate = ${JSON.stringify(all)}`
  return {
    reason: 'denied',
    text: `the activate command needs root, but releases run as ${user.name} here`,
    remedy: `to allow it, run: ${setup} (or put ${line} under [app] in ${join(home, 'ota-node.toml')} and restart the node)`
  }
}
