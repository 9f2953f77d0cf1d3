/** Runs commands in containers. All of this needs root. */
import { randomUUID } from 'node:crypto'
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import {
  AppCommandRunner,
  type AppCommandBounds
} from '../sandbox/privileges/app-command-runner.ts'
import { nullIfMissing } from '../system/disk.ts'
import { readStat } from '../system/proc.ts'
import { runBounded, type CommandResult, type RunBounds } from '../system/run-bounded.ts'
import { signalGroup } from '../system/deliver-signal.ts'
import { containerCommand, helperEnv } from './helper.ts'
import { bundleFolder, containerId, type ContainerJob, type ContainerName } from './job.ts'
import { removeContainer } from './remove.ts'
import { runtimeArgv } from './runtime.ts'
import type { Environment } from '../sandbox/privileges/app-user.ts'

/** Runs a command in a new container, and removes that. */
export async function runInContainer(
  job: ContainerJob,
  argv: readonly string[],
  bounds: Omit<RunBounds, 'cwd' | 'uid' | 'gid'>,
  prefix: readonly string[] = []
): Promise<CommandResult> {
  const command = containerCommand(job, argv, bounds.env)
  try {
    return await runBounded([...prefix, ...command.argv], { ...bounds, cwd: '/', env: command.env })
  } finally {
    await removeContainer(job)
  }
}

/** Runs a command in a running container, with the user, environment and limits of its app. */
export async function execInContainer(
  container: ContainerName,
  argv: readonly string[],
  {
    tag,
    variables = {},
    ...limits
  }: Pick<
    AppCommandBounds,
    'timeMs' | 'outputBytesMax' | 'signal' | 'onSpawn' | 'onStdout' | 'tag'
  > & {
    readonly variables?: Environment
  }
): Promise<CommandResult> {
  const pidFile = join(bundleFolder(container), `exec-${randomUUID()}`)
  const added = Object.entries(variables).map(([name, value]) => `--env=${name}=${value}`)
  const args = [`--pid-file=${pidFile}`, ...added, containerId(container), ...argv]
  const bounds = { ...limits, cwd: '/', env: helperEnv }
  const command = runtimeArgv(container, 'exec', args)
  // The command inherits the runtime's tag.
  const result = await (tag === undefined
    ? runBounded(command, bounds)
    : new AppCommandRunner(null).run(command, { ...bounds, tag }))
  if (result.end.exit === null) {
    // The command has its own session, so it has survived the runtime. Under crun it is not the leader.
    const pid = Number(await nullIfMissing(readFile(pidFile, 'utf8')))
    if (pid > 1) signalGroup(readStat(pid)?.group || pid, 'SIGKILL')
  }
  await rm(pidFile, { force: true })
  return result
}
