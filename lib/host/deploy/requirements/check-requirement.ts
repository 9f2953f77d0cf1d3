import { unreachable } from '../../../core/base/assert.ts'
import { checkAccess, checkExecMount, checkExists, checkSpace } from './check-paths.ts'
import { checkAddress, checkLowPort, checkPort } from './check-ports.ts'
import { checkLibrary, checkProgram } from './check-programs.ts'
import type { CommonRequirement, HostFault } from './requirement.ts'
import type { AppUser } from '../../sandbox/privileges/app-user.ts'

interface CheckContext {
  /** The app user; null for the daemon's own. */
  readonly user: AppUser | null
  /** The home's `run` folder. */
  readonly run: string
}

/** Inspects the host without changing it. Null means that the host is not at fault. */
export async function checkRequirement(
  requirement: CommonRequirement,
  { user: appUser, run }: CheckContext
): Promise<HostFault | null> {
  const user = 'by' in requirement && requirement.by === 'daemon' ? null : appUser
  switch (requirement.kind) {
    case 'program':
      return await checkProgram(requirement, user)
    case 'library':
      return await checkLibrary(requirement)
    case 'exec-mount':
      return await checkExecMount(requirement)
    case 'exists':
      return await checkExists(requirement)
    case 'access':
      return await checkAccess(requirement, user)
    case 'space':
      return await checkSpace(requirement)
    case 'port':
      return checkPort(requirement, run)
    case 'low-port':
      return checkLowPort(requirement, user?.uid ?? process.getuid?.() ?? 0)
    case 'address':
      return checkAddress(requirement)
    default:
      return unreachable(requirement)
  }
}
