import { portExpander } from '../../host/launcher/ports.ts'
import { pathExpander, probeEnvironment, spawnOrder, type AppPaths } from './environment.ts'
import type { ProbeTarget } from './health-probe.ts'
import type { RunSpec } from './runspec-format.ts'

/** The probes of one app process with placeholders expanded, and the environment they run in. */
export function probeSetup(
  spec: RunSpec,
  paths: AppPaths,
  ports: Readonly<Record<string, number>>
): Pick<RunSpec, 'probes'> & Pick<ProbeTarget, 'cwd' | 'env'> {
  const order = spawnOrder(spec, '', paths)
  const expandPorts = portExpander(order.ports, ports)
  const expandPaths = pathExpander(paths)
  const expand = (arg: string): string => expandPorts(expandPaths(arg))
  return {
    probes: spec.probes.map((probe) =>
      probe.tag === 'command' ? { ...probe, run: probe.run.map(expand) } : probe
    ),
    cwd: paths.tree,
    env: probeEnvironment(order.env, spec.listen, ports)
  }
}
