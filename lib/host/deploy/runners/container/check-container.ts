/** Checks that the host and the launcher can run containers. */
import { containerObstacle } from '../../../container/check.ts'
import { deniedToContainer, readLaunchFile } from '../../../container/permissions.ts'
import { isolationSince } from '../../../../core/records/image/isolation.ts'
import * as json from '../../../../core/records/json-format.ts'
import { imagesSince } from '../../../../core/records/ota-json/image-section.ts'
import type { HostFault } from '../../requirements/requirement.ts'
import { isolationFormat } from './container-spec.ts'

type Fault = Omit<HostFault, 'requirement'>

export async function checkContainer(home: string): Promise<Fault | null> {
  const obstacle = await containerObstacle(home)
  if (obstacle !== null) return { reason: 'runtime', ...obstacle }
  const launcher = readLaunchFile(home)
  return launcher && launcher.containers !== true
    ? oldLauncher('container images', imagesSince)
    : null
}

/** `subject` is the container's isolation, as JSON. */
export function checkIsolation(subject: string, home: string): Fault | null {
  const launcher = readLaunchFile(home)
  if (launcher && !launcher.allowContainer)
    return oldLauncher('isolated containers', isolationSince)
  const denial = deniedToContainer(home, json.parse(isolationFormat, subject, 'the isolation'))
  return denial && { reason: 'denied', ...denial }
}

/** A self-update replaces only the daemon. */
function oldLauncher(feature: string, version: string): Fault {
  return {
    reason: 'runtime',
    text: `the running launcher is too old for ${feature}`,
    remedy: `update the package to ${version} or later, and restart ota-node`
  }
}
