import { environment, pathExpander, type AppPaths } from './environment.ts'
import type { ProbeTarget } from './health-probe.ts'
import type { RunSpec } from './runspec.ts'

/** The probes of one app process with placeholders expanded, and the environment they run in. */
export function probeSetup(
  spec: RunSpec,
  paths: AppPaths,
  ports: Readonly<Record<string, number>>
): Pick<RunSpec, 'probes'> & Pick<ProbeTarget, 'cwd' | 'env'> {
  const [first] = spec.listen
  const port = first === undefined ? undefined : ports[first.name]
  const expandPaths = pathExpander(paths)
  const expand = (arg: string): string => expandPaths(arg).replaceAll('${PORT}', String(port))
  return {
    probes: spec.probes.map((probe) =>
      probe.tag === 'command' ? { ...probe, run: probe.run.map(expand) } : probe
    ),
    cwd: paths.tree,
    env: {
      ...environment(paths, spec),
      ...spec.env,
      ...(port === undefined ? {} : { PORT: String(port) })
    }
  }
}
