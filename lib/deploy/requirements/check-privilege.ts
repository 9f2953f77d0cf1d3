/** Checks that the operator lets a release run a command with the daemon's privileges. */
import { dirname, join } from 'node:path'
import { allowActivateFlag } from '../../records/ota-json/activate-section.ts'
import type { CheckContext, HostFault, RequirementOf } from './requirement.ts'

/** Without an app user, every command of a release has those privileges anyway. */
export function checkPrivilege(
  requirement: RequirementOf<'privilege'>,
  { user, run, allowed = [] }: CheckContext
): HostFault | null {
  const { command } = requirement
  if (user === null || allowed.includes(command)) return null
  // The setting is replaced as a whole, and a rollback needs the previous release's command.
  const all = [...allowed, command]
  const home = dirname(run)
  const setup = `ota-node setup --home ${home} ${all.map(allowActivateFlag).join(' ')}`
  const line = `allowActivate = ${JSON.stringify(all)}`
  return {
    reason: 'denied',
    text: `the activate command needs root, but releases run as ${user.name} here`,
    remedy: `to allow it, run: ${setup} (or put ${line} under [app] in ${join(home, 'ota-node.toml')} and restart the node)`,
    requirement
  }
}
