/** The checks of `ota.json` that cannot run on this node, for its status and its failure reports. */
import type { Deployer } from '../../host/deploy/deployer.ts'
import type { ShownFailure } from './failure-details.ts'

type Sources = Pick<Deployer, 'traffic' | 'folders'>

/** The last failure of each reading and of each command of `verify.peer`, with its output. */
export function checkFailures(
  { traffic, folders }: Sources,
  running: string | null
): readonly ShownFailure[] {
  const readings = traffic.faults
    .of(running ?? '')
    .filter(({ isLasting }) => isLasting)
    .map(({ name, cause, atMs, output }) => {
      const message = `metric ${name} cannot be read: ${cause}`
      return { release: running ?? '', atMs, message, output }
    })
  return [...readings, ...folders.peerCommands.record.failures].map(
    ({ release, atMs, message, output }) => ({
      release,
      atMs,
      source: 'check',
      message,
      errno: null,
      probe: null,
      output
    })
  )
}
