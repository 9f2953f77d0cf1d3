import { missingForContainers } from '../../../container/check.ts'
import { finding, type Finding } from '../../diagnostics/finding.ts'
import { checkContainer } from './check-container.ts'
import type { Site } from '../../spec/installation.ts'
import type { RunSpec } from '../../spec/runspec-format.ts'
import { checkNetwork, missingForNetwork } from './check-network.ts'
import { settingsOf } from './container-spec.ts'
import { deniedToContainer } from '../../../container/permissions.ts'

export function describeIsolation(spec: RunSpec): string {
  return `a container, as its user ${settingsOf(spec).user || 'root'}`
}

/** A node that runs no image needs nothing, so it is only told what it would need. */
export async function checkContainers(
  { home }: Site,
  installed: RunSpec | null
): Promise<readonly Finding[]> {
  if (installed === null) {
    const missing = (await missingForContainers()) ?? (await missingForNetwork())
    const text =
      missing === null
        ? 'runc and slirp4netns are installed, for container images'
        : `not in use: ${missing.text} (${missing.remedy})`
    return [finding('containers', 'ok', text)]
  }
  const { ports, isolation } = settingsOf(installed)
  const fault =
    (isolation && deniedToContainer(home.path, isolation)) ??
    (await checkContainer(home.path)) ??
    (ports ? await checkNetwork(isolation ? 'isolated' : '') : null)
  return [
    finding('isolation', 'ok', `the app runs in ${describeIsolation(installed)}`),
    finding('limits', 'ok', 'limits are enforced by a control group'),
    fault === null
      ? finding('containers', 'ok', 'runc can run the installed image')
      : finding('containers', 'fail', fault.text, fault.remedy)
  ]
}
