/** Ends the runs of a scheduled process, or the release command, on request. */
import { OtaError } from '../../core/base/errors.ts'
import { pluralize } from '../../core/base/format-text.ts'
import type { Log } from '../../core/base/ports.ts'
import { describeNoRun, releaseCommandName } from '../../core/records/ota-json/process-names.ts'
import type { Deployer } from '../../host/deploy/deployer.ts'
import { isAlive, type ProcessMonitor } from '../../host/deploy/supervisor/process-monitor.ts'

/** Carries out `stop-run`. The release command also goes by its key in `ota.json`, unless a process has that name. */
export async function stopNamed(
  context: Parameters<typeof stopRuns>[0],
  { furtherProcesses, folders }: Pick<Deployer, 'furtherProcesses' | 'folders'>,
  name: string
): Promise<string> {
  const isProcess = furtherProcesses.spec?.processes?.some((one) => one.name === name) === true
  const isCommand = !isProcess && (name === releaseCommandName || name === 'release')
  if (!isCommand || !(await folders.command.stop()))
    return await stopRuns(context, furtherProcesses, name)
  context.log('stop-run-requested', { process: name })
  return 'stopped the release command'
}

/** Resolves with a message once they have ended, with their background tasks. Throws `NOTHING_TO_DO`. */
export async function stopRuns(
  { log }: { readonly log: Log },
  monitor: Pick<ProcessMonitor, 'view' | 'stopRuns' | 'untilGone'>,
  name: string
): Promise<string> {
  await monitor.stopRuns(name)
  const runs = monitor.view.instances.filter(
    (one) => one.name === name && one.dueMs !== null && isAlive(one)
  )
  if (runs.length === 0) {
    throw new OtaError('NOTHING_TO_DO', describeNoRun(name), {
      hint: 'for the processes, see: ota-node status'
    })
  }
  log('stop-run-requested', { process: name })
  if (await monitor.untilGone(({ id }) => runs.some((run) => run.id === id)))
    return `stopped ${pluralize(runs.length, 'run')} of "${name}"`
  throw new OtaError('HELD', `the daemon is stopping, and "${name}" has not ended yet`)
}
