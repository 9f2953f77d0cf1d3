/** Checks that the host can give a container a network of its own. */
import type { ContainerObstacle } from '../../../container/check.ts'
import { NetworkNamespace } from '../../../launcher/network-namespace.ts'
import { findProgram, systemPath } from '../../../sandbox/jail/system-mounts.ts'
import type { HostFault } from '../../requirements/requirement.ts'

const packages = { slirp4netns: 'slirp4netns', ip: 'iproute2', nsenter: 'util-linux' }

/** What is missing, as far as can be told without trying. */
export async function missingForNetwork(): Promise<ContainerObstacle | null> {
  for (const [program, name] of Object.entries(packages)) {
    if ((await findProgram(program, systemPath)) !== null) continue
    const text = `containers with a network of their own need the program "${program}", which is not installed`
    return { text, remedy: `install it: apt install ${name}` }
  }
  return null
}

/** `subject` is `isolated` for such a container. */
export async function checkNetwork(
  subject: string
): Promise<Omit<HostFault, 'requirement'> | null> {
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
