import { unreachable } from '../../base/assert.ts'
import { checkContainer } from './check-container.ts'
import { checkAccess, checkExecMount, checkExists, checkSpace } from './check-paths.ts'
import { checkAddress, checkLowPort, checkPort } from './check-ports.ts'
import { checkPrivilege } from './check-privilege.ts'
import { checkLibrary, checkProgram } from './check-programs.ts'
import type { CheckContext, HostFault, Requirement } from './requirement.ts'

/** Inspects the host without changing it. Null means that the host is not at fault. */
export async function checkRequirement(
  requirement: Requirement,
  context: CheckContext
): Promise<HostFault | null> {
  const { user: appUser, run } = context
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
    case 'privilege':
      return checkPrivilege(requirement, context)
    case 'container':
      return await checkContainer(requirement)
    case 'address':
      return checkAddress(requirement)
    default:
      return unreachable(requirement)
  }
}
