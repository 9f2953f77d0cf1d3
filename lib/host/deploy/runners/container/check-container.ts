/** Checks that the host and the launcher can run containers. */
import * as json from '../../../../core/records/json-format.ts'
import {
  containerObstacle,
  type ContainerObstacle,
  missingProgram
} from '../../../container/check.ts'
import { deniedToContainer } from '../../../container/permissions.ts'
import { NetworkNamespace } from '../../../launcher/network-namespace.ts'
import type { HostFault } from '../../requirements/requirement.ts'
import { isolationFormat } from './container-spec.ts'

type Fault = Omit<HostFault, 'requirement'>

/** `subject` is that of `containerObstacle`. */
export async function checkContainer(home: string, subject: string): Promise<Fault | null> {
  const obstacle = await containerObstacle(home, subject)
  return obstacle && { reason: 'runtime', ...obstacle }
}

/** `subject` is the container's isolation, as JSON. */
export function checkIsolation(subject: string, home: string): Fault | null {
  const denial = deniedToContainer(home, json.parse(isolationFormat, subject, 'the isolation'))
  return denial && { reason: 'denied', ...denial }
}

const packages = { slirp4netns: 'slirp4netns', ip: 'iproute2', nsenter: 'util-linux' }

/** What is missing, as far as can be told without trying. */
export async function missingForNetwork(): Promise<ContainerObstacle | null> {
  return await missingProgram('containers with a network of their own', packages)
}

/** `subject` is `isolated` for such a container. */
export async function checkNetwork(subject: string): Promise<Fault | null> {
  const obstacle = (await missingForNetwork()) ?? (await tryNetwork(subject === 'isolated'))
  return obstacle && { reason: 'runtime', ...obstacle }
}

async function tryNetwork(isIsolated: boolean): Promise<ContainerObstacle | null> {
  const namespace = await NetworkNamespace.create(isIsolated ? { hostPorts: [] } : undefined)
  if (typeof namespace === 'string') {
    const remedy = 'load the kernel modules veth and tun, and give the node CAP_NET_ADMIN'
    return { text: `a container's network cannot be set up: ${namespace}`, remedy }
  }
  namespace.close()
  return null
}
